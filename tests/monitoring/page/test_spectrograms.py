"""Which columns the page draws as one picture."""

from gossipfl.monitoring.page.curve_routes import find_spectrograms


def test_each_channel_with_several_bands_has_them_in_numeric_order() -> None:
    readings = ["0.5-8Hz", "8-16Hz", "16-125Hz", "125-1000Hz"]
    prefixes = ("bands@v1.", "motor.bands@v1.x.", "motor.bands@v1.y.")
    names = [prefix + reading for prefix in prefixes for reading in (*readings, "peak")]
    others = ["oil", "4-8Hz", "other@v1.4-8Hz", "fan.bands@v1.4-8Hz", f"bands@v1.1-{'9' * 400}Hz"]
    spectrograms = find_spectrograms(sorted(names + others))
    assert [spectrogram.place for spectrogram in spectrograms] == ["", "motor.x", "motor.y"]
    for spectrogram in spectrograms:
        assert [band.reading for band in spectrogram.bands] == readings
        assert [total.reading for total in spectrogram.totals] == ["peak"]
