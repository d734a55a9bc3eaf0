"""Appends the licences of the bundled packages to each bundle, so that they reach every browser with the code.

`make libraries` runs it in the directory where esbuild has written `bundles.json`.
"""

import json
import re
import sys
from pathlib import Path

COMMENT = re.compile(r"/\*.*?\*/|(?:^//[^\n]*\n)+", re.DOTALL | re.MULTILINE)
PACKAGE = re.compile(r"node_modules/(@[^/]+/)?[^/]+")


def main() -> None:
    for bundle, output in json.loads(Path("bundles.json").read_text())["outputs"].items():
        packages: dict[Path, list[Path]] = {}
        for source in sorted(output["inputs"]):
            if package := PACKAGE.match(source):
                packages.setdefault(Path(package[0]), []).append(Path(source))
        sections = "\n\n".join(section(package, sources) for package, sources in packages.items())
        with Path(bundle).open("a", encoding="utf-8") as file:
            file.write(f"/*! Licences\n\n{sections.replace('*/', '* /')}\n*/\n")


def section(package: Path, sources: list[Path]) -> str:
    """The licence files of a package, and the notices in its sources, which may include code of other projects."""
    manifest = json.loads((package / "package.json").read_bytes())
    files = sorted([*package.glob("LICEN[CS]E*"), *package.glob("NOTICE*")])
    texts = [file.read_text(encoding="utf-8") for file in files]
    for source in sources:
        for comment in COMMENT.findall(source.read_text(encoding="utf-8")):
            text = re.sub(r"^ *(//|/\*[*!]?|\*(?!/)) ?|\*/", "", comment, flags=re.MULTILINE)
            texts += [text] if text.lstrip().startswith("Copyright") else re.findall(r".*License \(c\).*", text)
    if not texts:
        sys.exit(f"{package} has neither a licence file nor a copyright notice")
    title = f"== {manifest['name']} {manifest['version']}: {manifest['license']}"
    return "\n\n".join([title, *dict.fromkeys(text.strip() for text in texts)])


if __name__ == "__main__":
    main()
