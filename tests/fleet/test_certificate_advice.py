"""The advice for a certificate that ends."""

from gossipfl.fleet.states import judge_certificate


def test_only_an_expired_certificate_casts_doubt_on_the_clock():
    assert "clock" in str(judge_certificate(until_s=100, now_s=200))
    assert "clock" not in str(judge_certificate(until_s=200, now_s=100))
