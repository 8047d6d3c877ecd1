"""Is a value of a message a setting or a log, and so no reading?"""

from typing import Final

from gossipfl.common.vocabulary.names import has_part, is_only

# An object in which all values are settings.
names_settings: Final = is_only("config|cfg|configuration|settings|meta|metadata")
names_log: Final = is_only("logs?|logging|debug|msg|message")
# It has sentences, whose numbers are no readings.
names_prose: Final = has_part(
    r"(?:log|debug|error|\berr|warning|exception|reason)s?(?: (?:text|msg|message))?$"
)
