"""The phases of a device."""

UNENROLLED = "unenrolled"  # until it is given a code
GREETING = "greeting"  # sends HELLO and waits for ORDERS
KEYING = "keying"  # requests the next key
FETCHING = "fetching"  # downloads the initial anchor in pieces
TRAINING = "training"
EXCHANGING = "exchanging"
REPORTING = "reporting"  # sends its score, see values.py
RESTING = "resting"  # until the next round, or the next attempt after a refusal
FALLING_ASLEEP = "falling-asleep"
ASLEEP = "asleep"  # until it is woken
FAILED = "failed"  # the filesystem has failed

IDLE = (UNENROLLED, ASLEEP, FAILED)
