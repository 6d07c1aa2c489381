#!/usr/bin/env python3
"""coverage.py COVERAGE.json REASONS SRCDIR - the lines that nothing reaches, by their reasons.

The first is from `gcovr --json`. Of the second each line is a regular expression, a tab and a reason: it is
matched from the beginning against "core/file.c:function: text of the line". A line without a reason is
written in full, for it lacks a test or is of no use; so is a reason that no line needs any more.

With --refusals in place of REASONS, it lists each line that matches REFUSAL, as one of:
    executed  a test reached it
    partly    a test reached it, but a branch of its condition was never taken
    NEVER     no test reached it
A guard may also refuse silently, so every other `return` that no test reached is listed as "return".
"""
import json
import re
import sys

REFUSAL = re.compile(r"\s.*(\b(\w+_fail|message_bind|fail|refuse|dismiss|record_rejection)\(|"
                     r"return (.*[?:] )?-E[A-Z]+\b|refusal = \")")


def condition_lines(text, number):
    """The numbers of the lines from the end of the previous statement to this line."""
    first = number
    while first > 1 and not re.search(r"(;|}|^{|\*/|^)$", text[first - 2]):
        first -= 1
    return range(first, number + 1)


def list_refusals(files, srcdir):
    totals = dict.fromkeys(["executed", "partly", "NEVER", "return"], 0)
    for item in sorted(files, key=lambda item: item["file"]):
        with open(f"{srcdir}/{item['file']}", encoding="utf-8") as file:
            text = file.read().split("\n")
        lines = {line["line_number"]: line for line in item["lines"] if not line.get("gcovr/noncode")}
        untaken = {number for number, line in lines.items() if any(not branch["count"] for branch in line["branches"])}
        for number, line in lines.items():
            if REFUSAL.match(text[number - 1]):
                is_partial = untaken.intersection(condition_lines(text, number))
                state = "NEVER" if not line["count"] else "partly" if is_partial else "executed"
            elif not line["count"] and re.match(r"\s+return\b", text[number - 1]):
                state = "return"
            else:
                continue
            totals[state] += 1
            print(f"{state:9}{item['file']}:{number}: {text[number - 1].strip()}")
    print(", ".join(f"{state}: {count}" for state, count in totals.items()))


coverage, reasons, srcdir = sys.argv[1:]
with open(coverage, encoding="utf-8") as file:
    files = json.load(file)["files"]
if reasons == "--refusals":
    list_refusals(files, srcdir)
    sys.exit()

with open(reasons, encoding="utf-8") as file:
    rules = [line.rstrip("\n").split("\t") for line in file if line.strip() and line[0] != "#"]
found = {reason: [] for _, reason in rules}
unexplained = []
used = set()

for item in files:
    path = item["file"].split("/", 2)[2].replace("modelled/", "")
    with open(f"{srcdir}/{item['file']}", encoding="utf-8") as file:
        text = file.read().split("\n")
    functions = sorted((function["lineno"], function["name"]) for function in item["functions"])
    for line in item["lines"]:
        number = line["line_number"]
        if line["count"] or line.get("gcovr/noncode"):
            continue
        name = next((name for first, name in reversed(functions) if first <= number), "")
        what = f"{path}:{name}: {text[number - 1].strip()}"
        rule = next((rule for rule in rules if re.match(rule[0], what)), None)
        if not rule:
            unexplained.append(f"{path}:{number}: {name}: {text[number - 1].strip()}")
            continue
        used.add(rule[0])
        places = found[rule[1]]
        if not places or places[-1][0] != (path, name):
            places.append(((path, name), []))
        places[-1][1].append(number)

print("lines that nothing reaches:")
for reason, places in found.items():
    if places:
        print(f"  {reason}: {sum(len(lines) for _, lines in places)}")
        for (path, name), lines in places:
            print(f"    {path}:{lines[0]} {name}")
if unexplained:
    print("  NO REASON:")
    print("".join(f"    {line}\n" for line in unexplained), end="")
for pattern, reason in rules:
    if pattern not in used:
        print(f"  no line needs the reason '{reason}' by {pattern}")
