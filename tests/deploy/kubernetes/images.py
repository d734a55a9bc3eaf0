"""The images that the workers need, built without a registry."""

from pathlib import Path

from support import ROOT, run


def build(state: Path) -> None:
    """Writes images.tar, with the binaries in the folders `old` and `new` under those tags."""
    names = [build_quorate(state / release / "quorate", release, state / f"image-{release}") for release in ["old", "new"]]
    names.append(build_pause(state / "image-pause"))
    run("podman", "save", "--multi-image-archive", "--output", state / "images.tar", *names)


def build_quorate(binary: Path, tag: str, context: Path) -> str:
    """Builds the image of `make image` without its licences, which need Cargo and the sources of that binary."""
    name = f"localhost/quorate:{tag}"
    run("install", "-D", binary, context / "files/usr/bin/quorate")
    run("install", "-d", "-m", 770, context / "state/quorate")
    run(ROOT / "deploy/container/libraries.sh", binary, context / "files", umask=0o022)
    run("podman", "build", "--layers=false", "--file", ROOT / "deploy/container/Containerfile", "--tag", name, context)
    return name


def build_pause(context: Path) -> str:
    """Builds the image of the process that holds the namespaces of a pod."""
    name = "localhost/pause:1"
    context.mkdir()
    source = "#include <unistd.h>\nint main(void) { for (;;) pause(); }"
    run("gcc", "-static", "-x", "c", "-o", context / "pause", "-", input=source, umask=0o022)
    (context / "Containerfile").write_text('FROM scratch\nCOPY pause /\nENTRYPOINT ["/pause"]\n')
    run("podman", "build", "--tag", name, context)
    return name
