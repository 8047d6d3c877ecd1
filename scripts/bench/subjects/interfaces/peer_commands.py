"""What a user would write with pandas and LightGBM instead of a command.

Usage: peer_commands.py show|train FILE
"""

import sys

import pandas as pd


def read(path: str) -> pd.DataFrame:
    is_german = "semicolons" in path
    if path.endswith(".jsonl"):
        frame = pd.read_json(path, lines=True, engine="pyarrow")
    else:
        frame = pd.read_csv(path, sep=";", decimal=",") if is_german else pd.read_csv(path)
    frame = frame.set_index(pd.to_datetime(frame.pop("time"), dayfirst=is_german))
    return frame.astype({name: "category" for name in ("mode", "product") if name in frame})


def main() -> None:
    command, path = sys.argv[1:]
    frame = read(path)
    if command == "show":
        print(frame.describe(include="all"))
        return
    sys.modules["sklearn"] = None  # type: ignore[assignment]  # its import would add a second
    import lightgbm

    targets = frame.pop("power")
    lightgbm.train({"verbose": -1, "num_threads": 1}, lightgbm.Dataset(frame, targets))


if __name__ == "__main__":
    main()
