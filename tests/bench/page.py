"""page.py BENCH_JSON: copies the figures of `make bench` to performance.md, benchmarks.md and the README.
page.py --check: fails if a figure has two rows, or if the README's results differ from those of performance.md.

The last cell of a row names its figure. A row of benchmarks.md has the value in its second cell.
A row of performance.md begins with a sentence that has numbers in bold. Its ratio or percentage is the value, and its
times are those of the figure's note, in order. If the sentence has only times, the first is the value.
The README quotes the sentences of the figures in HEADLINES.
"""

import json
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGES = [ROOT / "docs/evaluate/performance.md", ROOT / "docs/develop/benchmarks.md"]
README = ROOT / "README.md"
HEADLINES = [
    "crash_loss_1024x2048",
    "stop_loss_1024x2048",
    "pause_share_1024x2048",
    "training_added_s",
    "restart_vs_torchrun",
    "move_vs_rsync",
]
ROW = re.compile(r"^\| (.*) \| `(\w+)` \|$", re.MULTILINE)
BOLD = re.compile(r"\*\*-?[\d.,]+(%| m?s)?\*\*")
TIME = re.compile(r"(-?[\d.]+)( m?s)\b")
QUOTED = re.compile(r"(?<=## Performance\n\n)(- .*\n)*")
UNITS = {"": 1, "%": 0.01, " s": 1, " ms": 0.001}


def rounded(value: float) -> str:
    """Keeps three digits of a large number or of a ratio just above 1, and otherwise two."""
    digits = 3 if value >= 100 or 1 <= value < 2 else 2
    return f"{float(f'{value:.{digits}g}'):,.10f}".rstrip("0").rstrip(".")


def updated_sentence(sentence: str, value: float, note: str) -> str:
    units = BOLD.findall(sentence)
    times = [float(number) * UNITS[unit] for number, unit in TIME.findall(note)]
    if all(unit.endswith("s") for unit in units):
        times.insert(0, value)
    if sum(unit.endswith("s") for unit in units) > len(times):
        sys.exit(f"page.py: the note '{note}' lacks a time for: {sentence}")

    def replace(match: re.Match[str]) -> str:
        unit = match[1] or ""
        number = times.pop(0) if unit.endswith("s") else value
        return f"**{rounded(number / UNITS[unit])}{unit}**"

    return BOLD.sub(replace, sentence)


def updated_page(page: str, figures: dict[str, tuple[float, str]]) -> str:
    def replace(row: re.Match[str]) -> str:
        cells, name = row[1].split(" | "), row[2]
        if name not in figures:
            print(f"{name} was not measured, and keeps its value")
            return row[0]
        value, note = figures[name]
        if BOLD.search(cells[0]):
            cells[0] = updated_sentence(cells[0], value, note)
        else:
            cells[1] = rounded(value)
            print(f"{name}\n  page:     {cells[0]}\n  measured: {note}")
        return f"| {' | '.join(cells)} | `{name}` |"

    return ROW.sub(replace, page)


def rows_of(pages: list[str]) -> list[tuple[str, str]]:
    """Returns the name and the first cell of each row."""
    return [(name, cells.split(" | ")[0]) for page in pages for cells, name in ROW.findall(page)]


def updated_readme(pages: list[str]) -> str:
    sentences = dict(rows_of(pages))
    readme, count = QUOTED.subn("".join(f"- {sentences[name]}.\n" for name in HEADLINES), README.read_text())
    return readme if count else sys.exit("page.py: README.md has no section Performance")


def check(pages: list[str]) -> None:
    names = [name for name, _ in rows_of(pages)]
    if repeated := {name for name in names if names.count(name) > 1}:
        sys.exit(f"page.py: these figures have several rows: {', '.join(sorted(repeated))}")
    if updated_readme(pages) != README.read_text():
        sys.exit(f"page.py: README.md does not quote these results of {PAGES[0].name}: {', '.join(HEADLINES)}")


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    pages = [path.read_text() for path in PAGES]
    if sys.argv[1] == "--check":
        check(pages)
        return
    measured = json.loads(Path(sys.argv[1]).read_text())
    figures = {each["name"]: (each["value"], each.get("note", "")) for each in measured}
    for name in sorted(figures.keys() - dict(rows_of(pages)).keys()):
        print(f"{name} has no row")
    pages = [updated_page(page, figures) for page in pages]
    README.write_text(updated_readme(pages))
    for index, path in enumerate(PAGES):
        path.write_text(pages[index])


if __name__ == "__main__":
    main()
