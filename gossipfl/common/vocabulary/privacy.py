"""Does a name or a text show a person, a position or a secret? These stay on their device.

A wrong guess in one direction costs an input and gives a note, and in the other it discloses
something. So the less a wrong yes costs, the more names a question takes.
"""

import re
from collections.abc import Iterable
from typing import Final

from gossipfl.common.vocabulary.names import ends_with, has_word, name_key, name_words


def _any_of(*groups: str) -> str:
    return "|".join(" ".join(groups).split())


# Words in the names of columns. The last known one decides: "operator mode" has no operators.
_PERSONAL: Final = re.compile(
    "(?:{})(?:s|n|en|e|es)?(?:id|name|no|nr|number|nummer)?".format(
        _any_of(
            "customer cust client buyer purchaser payer recipient sender consignee subscriber",
            "supplier vendor contractor company organi[sz]ation employer account contact",
            "operator user login person people employee worker staff crew personnel badge member",
            "driver pilot technician tech engineer mechanic machinist welder installer inspector",
            "supervisor foreman manager lead leader author assignee responsible who by",
            "owner tenant resident occupant guest visitor household family student teacher",
            "patient doctor physician nurse participant subject",
            "firstname lastname surname fullname nickname initials signature",
            "e?mail phone telephone tel mobile address addr street postcode zip",
            "serial sn uid uuid guid imei mac ip host ssid rfid vin plate licen[cs]e iban",
            "order invoice contract ticket password token secret",
            "kunde auftraggeber lieferant firma bediener benutzer nutzer mitarbeiter werker",
            "fahrer techniker pr(?:ü|ue)fer mieter bewohner besitzer vorname nachname",
            "adresse anschrift strasse telefon serien kennzeichen auftrag",
            "cliente op[ée]rateur operador operatore utilisateur usuario utente fournisseur",
            "proveedor fornitore nom nombre nome direcci[óo]n indirizzo klant gebruiker",
        )
    )
)
_GENERAL: Final = re.compile(
    r"\w*(?:{})(?:s|e|es|en)?".format(
        _any_of(
            "material state status phase stage class category label fault error alarm alloy",
            "program programme recipe product activity action direction weather season colou?r",
            "condition quality result reason position setting profile tariff",
            "werkstoff modus betriebsart zustand programm rezept fehler",
        )
    )
    + r"|(?:mode|type|kind|grade|level|step|tool|size|role|group|segment|typ|art)s?"
)
# These say that a column names something, but not what.
_NAMING: Final = frozenset({"name", "names", "id", "ids", "identifier"})

# Plain words, since `_is_likely` looks them up.
_GIVEN_NAMES: Final = _any_of(
    "aaron adam ahmed aisha alan albert alex alexander alexandra ali alice amanda amy ana andrea",
    "andreas andrew angela ann anna anne anthony antonio barbara ben benjamin bernd betty bob",
    "brian carl carla carlos carmen carol catherine charles charlie charlotte chen chris christian",
    "christina christopher claire clara claudia daniel daniela dave david dennis diana diego",
    "dieter dmitri donald edward elena elisabeth elizabeth emily emma eric erik erika eva eve",
    "fatima felix fernando francesco francisco gabriel gary george giovanni giulia giuseppe greta",
    "hannah hans harry hassan heike helen helga henry hiroshi hugo ian ibrahim igor ines ingrid",
    "isabel ivan jacob james jane janet jason javier jean jeff jennifer jens jessica jim joe johan",
    "johannes john jonas jonathan jorge jose josé joseph joshua juan julia julie jurgen jürgen",
    "karen karin karl kate katharina kenji kevin klaus",
    "lars laura lea lena leo leon liam linda lisa luca lucas lucia lucy luis lukas",
    "manuel marco margaret maria marie mario markus marta martin mary",
    "matthew matthias mehmet melissa mia michael michelle miguel mike mohammed monika muhammad",
    "nancy natalia nicolas nicole nina noah olga oliver olivia omar oscar otto pablo patricia",
    "patrick paul paula pedro peter petra philip pierre piotr priya rachel rahul raj ralf rebecca",
    "richard robert roberto ryan sabine samuel sandra sara sarah scott sebastian sergei simon",
    "sofia sophia sophie stefan stephen steve steven susan susanne sven thomas tim tobias tom",
    "ursula uwe victor walter wei william wolfgang yuki yusuf zoe",
)
_FAMILY_NAMES: Final = _any_of(
    "smith johnson williams jones miller davis wilson taylor anderson garc[ií]a mart[ií]nez",
    "rodr[ií]guez l[óo]pez gonz[áa]lez m(?:ü|ue|u)ller schmidt schneider fischer meyer meier",
    "weber wagner becker schulz hoffmann rossi dubois nowak kowalski novak ivanov wang zhang liu",
    "kim nguyen singh patel kumar khan sato tanaka silva santos jansen hansen",
)
# The texts of most columns are single words of letters. They spare compiling the patterns below.
_FAMILY_OR_LOGIN: Final = re.compile(f"[a-z]?(?:{_FAMILY_NAMES})")
# These hold in any column.
_SURE: Final = re.compile(
    "|".join(
        (
            r"[\w.+-]@[^\W\d][\w-]*\.\w",  # e-mail
            r"://|^www\.",
            r"^\+\d[\d /()-]{7,}$|^\(?\d{3}\)?[ -]\d{3}-\d{4}$",  # telephone
            r"\b\d{1,3}(?:\.\d{1,3}){3}\b",  # IPv4
            r"\b[\da-f]{2}(?:[:-][\da-f]{2}){5}\b|\b[\da-f]{8}-[\da-f]{4}-",  # MAC, UUID
            r"^(?:s/?n|serial)[ .:#_-]*[a-z]{0,3}-?\d{3}",
            r"^(?:mr|mrs|ms|dr|prof|herr|frau|mme|sra?)\.? [^\W\d]{3}",
            rf"^(?:{_GIVEN_NAMES})[ ._][^\W\d]|, (?:{_GIVEN_NAMES})$",
            r"\w,? (?:gmbh|ltd|llc|inc|corp|plc|s\.a|b\.v|s\.r\.l|& (?:co|sons?))\b",
            r"^\d+\w? [\w .]+ (?:street|st|road|rd|avenue|ave|lane|boulevard|blvd)\b",
            r"(?:strasse|str\.|gasse|allee|straat) ?\d|^(?:\d+,? )?(?:rue|calle) \w",
        )
    )
)
# These can also be a code of a material or of a fault.
_LIKELY: Final = re.compile(
    "|".join(
        (
            rf"\b(?:{_GIVEN_NAMES}|{_FAMILY_NAMES})\b",
            r"^[^\W\d]\. ?[^\W\d]{3,}$",  # an initial and a name
            rf"^[a-z][._]?(?:{_FAMILY_NAMES})\d*$",  # a login
            r"^[^\W\d]{1,3}-[a-z]{1,2}[ -]\d{2,4}[eh]?$|^[a-z]{2}\d\d ?[a-z]{3}$",  # a plate
            r"^[a-z]{2}[ -]\d{3}[ -][a-z]{2}$",
            r"\d{5}|\d{3}-\d{3}|^(?=(?:\D*\d){4})(?=(?:[^a-z]*[a-z]){2})[a-z\d-]{8,}$",
            r"\w (?:ag|kg|co|sa|bv)\.?$(?<!\d kg)",
            r"(?:weg|platz) \d|^\d+\w? [\w .]+ (?:drive|way|court|place)$",
        )
    )
)
# Longer texts are no states anyway, and the patterns take longer for them.
_TEXT_MAX: Final = 120

# Numbers alone do not show a position: a northing that jitters looks like a precise frequency.
COORDINATES: Final = (
    r"(?:lat|latitude|lon|lng|longitude|northing|easting|utm|ecef|coord|coordinate)[si]?\d*"
    r"|long$|breitengrad|l(?:ä|ae)ngengrad|hochwert|rechtswert"
)
is_coordinate: Final = has_word(COORDINATES)

# The parameters in which cameras take their login.
CAMERA_USERS: Final = frozenset(("user", "usr", "username", "loginuse"))
CAMERA_SECRETS: Final = ("pwd", "pass", "passwd", "password", "loginpas", "token")
# The Wi-Fi driver of ESP-IDF stores passwords as `sta.pswd`, and keys as `sta.pmk`.
_PARTS: Final = "pwd|pswd|psk|pmk|token|secret|credential|private"
# How the name of a setting ends. `scan` reports each one, so it takes only sure words.
IN_FILES: Final = rb"passw(?:or)?d|passphrase|psk|secret|token|api_?key"

_ends_with_secret: Final = ends_with(
    r"(?:pass ?(?:word|wd|key|phrase|code)|pwd|pswd|psk|(?:access|auth)?token|secret"
    r"|credentials?|(?:api|app|nwk)?s?key|authorization)(?: \d+)*"
)


def seem_personal(name: str, cells: Iterable[str]) -> bool:
    """Whether a column names people, companies or single things. One such text decides."""
    texts = {name_key(text[:_TEXT_MAX]) for text in cells}
    says_personal = _judge_name(name)
    if says_personal or any(_SURE.search(text) for text in texts if not text.isalpha()):
        return True
    return says_personal is None and any(map(_is_likely, texts))


def _is_likely(text: str) -> bool:
    if text.isalpha():
        return f"|{text}|" in f"|{_GIVEN_NAMES}|" or bool(_FAMILY_OR_LOGIN.fullmatch(text))
    return bool(_LIKELY.search(text))


def _judge_name(name: str) -> bool | None:
    """Whether a column with this name has names or identifiers. None if it does not say."""
    words = [word.rstrip("0123456789") for word in name_words(name).split()]
    for word in reversed(words):
        if _PERSONAL.fullmatch(word):
            return True
        if _GENERAL.fullmatch(word):
            return False
    return True if words and words[-1] in _NAMING else None


def names_secret(key: str) -> bool:
    """Whether a value of a message is no reading, but a secret.  key: dots part its levels."""
    *before, last = key.split(".")
    return _ends_with_secret(f"{before[-1]} {last}" if before and last.isdigit() else last)


def may_name_secret(name: str) -> bool:
    """Whether a setting is to be stored as a secret. `key` and `authority` name files."""
    pattern = rf"(?i){_PARTS}|pass(?!es)|api_?key|.key$|^(?:auth|pw|pin)$"
    return re.search(pattern, name) is not None


def mentions_secret(text: str) -> bool:
    """Whether a name with its value is better not shown."""
    return re.search(rf"(?i){_PARTS}|pass|key|auth|://.*@", text) is not None
