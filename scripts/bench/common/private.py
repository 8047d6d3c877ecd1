"""The option that runs a benchmark's clusters with differential privacy."""

import argparse
import re

from scripts.bench.common.figures import Figures


def add_privacy(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--privacy", metavar="TERMS", help="protect the clusters, such as with epsilon=3"
    )


def figures_for(terms: str | None) -> Figures:
    """Names begin with the terms, so that they replace no figure of an unprotected cluster."""
    return Figures(prefix=re.sub(r"\W", "_", terms) + "_" if terms else "")
