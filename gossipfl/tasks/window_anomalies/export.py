"""The function of exported C headers that scores a window, as `Scorer.scores` does."""

from gossipfl.answers.trained import UsableModel
from gossipfl.tasks.exports import Wrapper
from gossipfl.tasks.window_anomalies.profile import Scorer, extractor_of


def score_wrapper(model: UsableModel) -> Wrapper:
    """Raises ConfigError without a profile."""
    scorer = Scorer.of(model)
    extractor = extractor_of(model)
    profile = scorer.profile
    envelope = extractor.places.get("envelope", slice(0, 0))
    return Wrapper(
        summary="level() says how unusual a window is",
        templates=("level",),
        constants={
            "MODES": len(profile.centres),
            "CHANNELS": extractor.channels,
            "BANDS": extractor.plan.parts["bands"][1],
            "FIRST_BAND": extractor.places["bands"].start,
            "FIRST_RATE": envelope.start,
            "END_RATE": envelope.stop,
            "DISCOUNT": profile.discount,
        },
        tables={
            "centres": profile.centres,
            "discounted": scorer.discounted_centres,
            "limits": profile.limits,
            "deviations": profile.deviations,
            "remainders": profile.remainders,
            "shapes": profile.shapes,
        },
        memory_bytes=0,
    )
