"""Update gossim/compat/forms.json, from which runs of an earlier form of a shipped scenario continue.

python tests/support/record_forms.py                  # after a change to a file in scenarios/
python tests/support/record_forms.py VERSION FOLDER   # for a release: also keeps the scenarios in FOLDER as its forms
"""

import json
import sys
from pathlib import Path

from gossim.compat.forms import RECORD, digest
from gossim.files import yaml12
from gossim.files.shipped import named_scenarios


def recorded(version=None, folder=None):
    """Return the text of the record, with one line for each digest and each form."""
    forms = {name: entry["released"] for name, entry in json.loads(RECORD.read_text(encoding="utf-8")).items()}
    for path in Path(folder).rglob("*.yaml") if folder else ():
        data, before = yaml12.read(path.read_text(encoding="utf-8")), forms.get(path.stem, {})
        forms[path.stem] = {version: data} | {key: form for key, form in before.items() if form != data}
    entries = []
    for name, released in sorted(forms.items()):
        current = digest(yaml12.read(named_scenarios()[name].read_text(encoding="utf-8")))
        lines = ",\n".join(f'  "{key}": {json.dumps(form)}' for key, form in released.items())
        entries.append(f'"{name}": {{"current": "{current}", "released": {{\n{lines}\n}}}}')
    return "{\n" + ",\n".join(entries) + "\n}\n"


if __name__ == "__main__":
    RECORD.write_text(recorded(*sys.argv[1:]), encoding="utf-8", newline="\n")
