"""console.py script PAGE: prints a bash script with the commands of a guide.
console.py compare PAGE TRANSCRIPT: compares what that script printed with the output that the guide shows.

The script has the blocks that are fenced as "sh" or "console", in order. In a console block, a command begins with
"$ ", and the lines up to the next command are its standard output and standard error. A command must succeed,
unless it ends with a comment such as "# exit 1".

Each line that the guide shows must be printed, in that order, and nothing else. A line "..." stands for any number
of lines, and "..." within a line for any text. Blank space does not count, and neither does the text in VARYING.
"""

import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

# What differs between two correct runs. The last digits of a loss depend on the CPU and its libraries.
VARYING = {
    "URL": r"https?://\S+",
    "PATH": r"(?<![\w.*>])~?/[^\s,;:')]+",
    "TIME": r"(\d{4}-\d\d-\d\d[T ])?\d+:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?|\b\d+(\.\d+)? ?(ms|s|min)\b",
    "ID": r"(?:^|(?<=job )|(?<=array )|(?<=process )|(?<=fetch ))\d+(?=[ _:,]|$)|\b\d+@[\d.]*\d|\b[0-9a-f]{12,}\b",
    "SIZE": r"\b\d+(\.\d+)? ([KMGT]i)?B\b",
    "LOSS": r"\b\d+\.\d{3,}\b",
}
MARK = "--- line"
PREAMBLE = """set -e
trap 'echo "failed: $BASH_COMMAND"' ERR
await_systems() { until wafer ${1:+--socket "$1"} -o name system ls | grep -q .; do kill -0 $!; sleep 0.05; done; }"""


@dataclass
class Step:
    line: int
    code: str
    shown: list[str] | None = field(default_factory=list)  # None for a block that shows no output


def steps_of(page):
    steps, language = [], None
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if line.startswith("```"):
            language = line[3:] if language is None else None
            if language == "sh":
                steps.append(Step(number, "", None))
        elif language == "sh":
            steps[-1].code += line + "\n"
        elif language == "console" and line.startswith("$ "):
            steps.append(Step(number, line[2:]))
        elif language == "console" and steps[-1].code.endswith("\\"):
            steps[-1].code += "\n" + line
        elif language == "console":
            steps[-1].shown.append(line)
    return steps or sys.exit(f"{page} has no commands")


def code_of(step):
    """A development controller runs in the background, and the script waits for its systems."""
    if step.shown is not None:
        status = re.search(r"# exit (\d+)$", step.code)
        return f"{{ {step.code}\n}} 2>&1" + (f" && exit 1 || test $? = {status[1]}" if status else "")
    if second_terminal := re.search(r"^waferd --dev (\S+)[^&\n]*$", step.code, re.MULTILINE):
        command, directory = second_terminal.group(0, 1)
        return step.code.replace(command, command + " 2>/dev/null &") + f"await_systems {directory}/waferd.sock"
    if re.search(r"^waferd .*&$", step.code, re.MULTILINE):
        return step.code + "await_systems"
    return step.code


def script(steps):
    parts = [f"printf '\\n%s\\n' '{MARK} {step.line}'\n{code_of(step)}" for step in steps]
    return "\n".join([PREAMBLE, *parts, f"printf '\\n%s\\n' '{MARK} 0'"])


def plain_lines(lines):
    for line in lines:
        text = " ".join(line.split())
        for name, pattern in VARYING.items():
            text = re.sub(pattern, name, text)
        if text:
            yield text


def first_difference(shown, printed):
    """Returns None if the output matches, and otherwise the first shown line that has no place in it."""
    printed = list(plain_lines(printed))
    positions = {0}  # how many printed lines the shown ones so far can stand for
    for line in plain_lines(shown):
        if line == "...":
            positions = set(range(min(positions), len(printed) + 1))
            continue
        pattern = ".*".join(map(re.escape, line.split("...")))
        positions = {at + 1 for at in positions if at < len(printed) and re.fullmatch(pattern, printed[at])}
        if not positions:
            return line
    return None if len(printed) in positions else "the end of the output"


def differences(page, transcript):
    parts = re.split(rf"^{MARK} (\d+)\n", transcript, flags=re.MULTILINE)
    printed = dict(zip(map(int, parts[1::2]), parts[2::2], strict=True))
    for step in steps_of(page):
        if step.line not in printed:
            yield f"{page.name}:{step.line}: this command has not run"
            return
        if step.shown is not None and (line := first_difference(step.shown, printed[step.line].splitlines())):
            yield f"{page.name}:{step.line}: expected {line!r}, but it printed:\n{printed[step.line].rstrip()}"


def main():
    page = Path(sys.argv[2])
    if sys.argv[1] == "script":
        print(script(steps_of(page)))
        return 0
    found = list(differences(page, Path(sys.argv[3]).read_text(errors="replace")))
    for line in "\n".join(found).splitlines():
        print("#", line)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
