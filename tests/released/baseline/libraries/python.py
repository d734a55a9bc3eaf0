"""Prints the facts of the Python package: what `__all__` names, with members, parameters, defaults and types.

It reads the source and imports nothing of it. Usage: python.py gateway/python/src/quorate
"""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

Function = ast.FunctionDef | ast.AsyncFunctionDef


class Package:
    """The top-level statements of each module."""

    def __init__(self, directory: Path) -> None:
        self.modules = {file.stem: ast.parse(file.read_bytes()).body for file in directory.glob("*.py")}
        statements = (it for body in self.modules.values() for it in body if isinstance(it, ast.AnnAssign))
        self.aliases = {text(it.target): it.value for it in statements if text(it.annotation) == "TypeAlias"}

    def facts(self) -> Iterator[str]:
        exported = self.find("__init__", "__all__")
        assert isinstance(exported, ast.Assign)
        for name in ast.literal_eval(exported.value):
            subject, item = f"quorate.{name}", self.find("__init__", name)
            if isinstance(item, ast.ClassDef):
                yield from self.of_class(subject, item)
            elif isinstance(item, Function):
                yield from self.of_function(subject, item)
            else:
                yield subject

    def find(self, module: str, name: str) -> ast.stmt:
        """Follows imports to the definition of a name."""
        for statement in self.modules[module]:
            match statement:
                case ast.ImportFrom(module=str(origin), names=names):
                    for it in names:
                        if (it.asname or it.name) == name:
                            return self.find(origin.removeprefix("quorate."), it.name)
                case (
                    ast.ClassDef(name=found)
                    | ast.FunctionDef(name=found)
                    | ast.AsyncFunctionDef(name=found)
                    | ast.Assign(targets=[ast.Name(id=found)])
                    | ast.AnnAssign(target=ast.Name(id=found))
                ) if found == name:
                    return statement
        raise LookupError(f"{module}.py does not define {name}")

    def of_class(self, subject: str, item: ast.ClassDef) -> Iterator[str]:
        yield f"{subject} | class"
        yield from (f"{subject} | is a {text(base)}" for base in item.bases)
        for member in item.body:
            if isinstance(member, Function) and is_public(member.name):
                yield from self.of_function(f"{subject}.{member.name}", member)
            elif isinstance(member, ast.Assign):
                yield from (f"{subject}.{text(it)} | attribute" for it in member.targets if is_public(text(it)))
        for node in ast.walk(item):
            match node:
                case ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=ast.Store()) if is_public(name):
                    yield f"{subject}.{name} | attribute"
        fields = [it for it in item.body if isinstance(it, ast.AnnAssign) and is_public(text(it.target))]
        for field in fields:
            yield from self.of_attribute(f"{subject}.{text(field.target)}", field.annotation)
        for decorator in map(text, item.decorator_list):
            if decorator.startswith("dataclass"):
                yield from of_dataclass(subject, decorator, fields)

    def of_attribute(self, subject: str, annotation: ast.expr | None) -> Iterator[str]:
        yield f"{subject} | attribute"
        yield f"{subject} | is {' or '.join(self.alternatives(annotation))}"

    def of_function(self, subject: str, item: Function) -> Iterator[str]:
        decorators = set(map(text, item.decorator_list))
        if decorators & {"property", "cached_property"}:
            yield from self.of_attribute(subject, item.returns)
            return
        yield from (f"{subject} | {it}" for it in decorators & {"classmethod", "staticmethod"})
        verb = "returns" if isinstance(item, ast.FunctionDef) else "is awaited for"
        yield f"{subject} | {verb} {' or '.join(self.alternatives(item.returns))}"

        given = item.args
        positional = [it for it in given.posonlyargs + given.args if it.arg not in ("self", "cls")]
        if any(self.is_private_class(text(it.annotation)) for it in positional):
            return
        yield from (f"{subject} | argument {number} is {it.arg}" for number, it in enumerate(positional, 1))
        yield from (f"{subject} | takes {stars}" for stars, it in (("*", given.vararg), ("**", given.kwarg)) if it)
        defaults = [*[None] * (len(positional) - len(given.defaults)), *given.defaults, *given.kw_defaults]
        for parameter, default in zip(positional + given.kwonlyargs, defaults, strict=True):
            name = parameter.arg
            # One fact for each alternative, so that a parameter may accept more.
            yield from (f"{subject} | takes {name}: {it}" for it in self.alternatives(parameter.annotation))
            if default is None:
                yield f"{subject} | requires {name}"
            elif isinstance(default, ast.Constant):
                yield f"{subject} | {name} defaults to {text(default)}"

    def is_private_class(self, name: str) -> bool:
        """Only the package can call a function that takes such a class."""
        is_ours = any(isinstance(it, ast.ClassDef) and it.name == name for body in self.modules.values() for it in body)
        return is_ours and repr(name) not in text(self.find("__init__", "__all__"))

    def alternatives(self, annotation: ast.expr | None) -> list[str]:
        match annotation:
            case ast.BinOp(left=left, right=right):
                return sorted(self.alternatives(left) + self.alternatives(right))
            case ast.Name(id=name) if name in self.aliases:
                return self.alternatives(self.aliases[name])
            case ast.Subscript(value=ast.Name(id="Literal"), slice=ast.Tuple(elts=values)):
                return sorted(map(text, values))
            case ast.Attribute(attr=name):
                return [name]
        return [text(annotation)]


def of_dataclass(subject: str, decorator: str, fields: list[ast.AnnAssign]) -> Iterator[str]:
    yield f"{subject} | {'frozen' if 'frozen=True' in decorator else 'mutable'} dataclass"
    for number, field in enumerate(fields, 1):
        name, value = text(field.target), text(field.value)
        if "kw_only=True" not in decorator + value:
            yield f"{subject} | argument {number} is {name}"
        if not value or (value.startswith("field(") and "default" not in value):
            yield f"{subject} | requires {name}"


def is_public(name: str) -> bool:
    return not name.startswith("_") or (name.endswith("__") and name != "__post_init__")


def text(node: ast.AST | None) -> str:
    return ast.unparse(node) if node else ""


if __name__ == "__main__":
    print(*Package(Path(sys.argv[1])).facts(), sep="\n")
