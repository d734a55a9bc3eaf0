"""Builds the manual as a site, and fails if it has a broken link.

Pages also link to examples and source files. Each of those becomes a page, so that the site works without the repository.

Usage: python3 deploy/manual/build.py MDBOOK DIR
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from links import broken_links

ROOT = Path(__file__).resolve().parents[2]
SUMMARY = ROOT / "docs/SUMMARY.md"
# The path of a relative link or picture, without its anchor.
TARGET = re.compile(r'(?:(?<=\]\()|(?<=<img src="))[\w./-]+(?=[)#"])')
# Of a linked directory, the site has these files. It only names the others.
LISTED_WITH_LINK = {".cfg", ".conf", ".json", ".md", ".proto", ".py", ".toml", ".yaml"}


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(f"usage: {sys.argv[0]} MDBOOK DIR")
    mdbook, site = sys.argv[1], Path(sys.argv[2]).resolve()
    if any(site.glob("*")) and not any(site.glob("searchindex*.js")):
        sys.exit(f"{site} is not an earlier build of the manual, and mdBook would empty it: name another directory")
    with tempfile.TemporaryDirectory() as book:
        shutil.copy(Path(__file__).with_name("book.toml"), book)
        Sources(Path(book) / "src").write()
        subprocess.run([mdbook, "build", book, "--dest-dir", site], check=True)
    if broken := broken_links(site):
        sys.exit("\n".join(["broken links:", *broken]))
    print(site / "index.html")


class Sources:
    """The directory that mdBook reads: the summary, and everything that links lead to from there."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.chapters = {(SUMMARY.parent / target).resolve() for target in TARGET.findall(read(SUMMARY))}
        # The place of each copied file in the directory.
        self.places: dict[Path, Path] = {}

    def write(self) -> None:
        summary = self.relink(read(SUMMARY), SUMMARY.parent, Path())
        files = sorted((path, place) for path, place in self.places.items() if place.is_relative_to("files"))
        entries = "".join(f"  - [{path.relative_to(ROOT)}]({place})\n" for path, place in files)
        self.put(Path("SUMMARY.md"), f"{summary}- [Linked files]()\n{entries}".encode())

    def relink(self, text: str, origin: Path, destination: Path) -> str:
        """Adapts the links of a page that moves from one directory to another, and adds their targets."""
        return TARGET.sub(lambda target: os.path.relpath(self.add((origin / target[0]).resolve()), destination), text)

    def add(self, path: Path) -> Path:
        """Copies a file of the repository once, and returns its place."""
        if path in self.places:
            return self.places[path]
        if not path.exists():
            sys.exit(f"a page links to {path}, which does not exist")
        place = path.relative_to(ROOT)
        is_picture = path.suffix in {".png", ".svg"}
        if place.name == "README.md":
            place = place.with_name("index.md")
        if path not in self.chapters and not is_picture:
            place = Path("files", str(place).removesuffix(".md") + ".md")
        self.places[path] = place
        self.put(place, path.read_bytes() if is_picture else self.page(path, place.parent).encode())
        return place

    def page(self, path: Path, destination: Path) -> str:
        if path.suffix == ".md":
            return self.relink(read(path), path.parent, destination)
        title = f"# {path.relative_to(ROOT)}\n\n"
        if path.is_dir():
            entries = sorted(entry for entry in path.iterdir() if not entry.name.startswith((".", "__")))
            items = [f"- [{it.name}]({it.name})\n" if it.suffix in LISTED_WITH_LINK else f"- {it.name}\n" for it in entries]
            return title + self.relink("".join(items), path, destination)
        return f"{title}`````{path.suffix[1:] or 'text'}\n{read(path).rstrip()}\n`````\n"

    def put(self, place: Path, content: bytes) -> None:
        (self.directory / place).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / place).write_bytes(content)


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8")


if __name__ == "__main__":
    main()
