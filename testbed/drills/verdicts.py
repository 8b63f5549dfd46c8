"""Fetches and verifies one measurement with every release, for releases.sh, in that script's working directory.

The current build must give the expected outcome. A release may know less, but it must not refute the measurement,
show another considered value, or report a complete history without the objection.
"""
import argparse
import json
import subprocess
import sys
import tempfile
from typing import Any

RELEASES = ["first", "second", "third"]  # builds/NAME has the programs, and verifier/NAME the trust bundle


def run(command: list[str], codes: tuple[int, ...] = (0,)) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=300)
    if done.returncode not in codes:
        sys.exit(f"{' '.join(command)}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def outcome_of(report: dict[str, Any]) -> str:
    """Returns the outcome, or its equivalent for a verifier that has no outcomes."""
    if "assessment" in report:
        return str(report["assessment"]["outcome"])
    if report["verdict"] != "verified":
        return "forged" if report["verdict"] == "refuted" else "uncheckable"
    if report.get("against"):
        return "objection"
    return "unchallenged" if report.get("summary", {}).get("standing", report).get("whole") else "unknown"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("meter")
    parser.add_argument("counter")
    parser.add_argument("outcome")
    parser.add_argument("--deducted", type=int, help="the permissible error of the table in force, in km/h")
    parser.add_argument("--replaced", action="store_true", help="releases cannot follow the module's history")
    parser.add_argument("--later-signer", action="store_true", help="the first release does not accept a signer")
    parser.add_argument("--foreign-doubt", action="store_true", help="another meter's statement was doubted since")
    parser.add_argument("--current", nargs="*", default=[], help="the releases that know record version 6")
    given = parser.parse_args()
    folder = tempfile.mkdtemp(prefix=f"{given.meter}-{given.counter}-", dir="fetched")
    informed = {given.outcome} if given.outcome == "unchallenged" else {given.outcome, "objection"}

    def fetch(build: str, kind: str) -> str:
        file = f"{folder}/{build}.{kind}"
        run([f"builds/{build}/lacre", kind, "get", given.meter, given.counter, "--network", "authority", "--out", file])
        return file

    def verify(build: str, file: str, allowed: set[str], *flags: str) -> str:
        command = [f"builds/{build}/lacre", "receipt", "verify", "--trust", f"verifier/{build}/trust"]
        if build == "python":
            command = [sys.executable, "examples/verify-py/verify.py", "--trust", "verifier/third/trust"]
        command += [file, "--json", *flags]
        report = json.loads(run(command, (0, 1, 2)))
        outcome = outcome_of(report)
        if outcome not in allowed:
            sys.exit(f"{' '.join(command)}: {outcome}, want one of {sorted(allowed)}: {report['conclusion']}")
        shown = report.get("summary", {}).get("considered") or {}
        if given.deducted and ("considered" in shown or build in ("new", *given.current) and outcome == "unchallenged"):
            if float(shown["considered"]) != int(float(shown["measured"])) - given.deducted:
                sys.exit(f"{' '.join(command)}: {shown}, want {given.deducted} km/h deducted")
        return outcome

    newest = fetch("new", "bundle")
    verify("new", newest, {given.outcome})
    later = informed | {"unknown", "uncheckable"} if given.replaced else informed
    said = [f"python {verify('python', newest, later)}"]
    for build in RELEASES:
        own, receipt = fetch(build, "bundle"), fetch(build, "receipt")
        allowed = {"unknown"} if build == "first" else later  # the first release reads no standing
        if build == "second" and given.foreign_doubt:  # it fetches and reads no register file
            allowed = {"unknown"}
            verify("new", own, {given.outcome})
        verify(build, receipt, allowed)
        if build == "first" and given.later_signer:
            # A known exception of docs/compatibility.md: no form of this bundle suits all three releases.
            verify(build, newest, {"forged"})
            verify("new", own, {"contested"})  # each such meter was suspended, and this bundle has no corrections
            allowed = {"uncheckable"}
        else:
            verify(build, newest, allowed)
        said.append(f"{build} {verify(build, own, allowed)}")
        if build != "first":  # its --today never returns above record version 1
            verify(build, own, allowed | {"unknown", "uncheckable"}, "--today", "--network", "authority")
    for build in given.current:
        own = fetch(build, "bundle")
        verify("new", own, {given.outcome})
        verify(build, newest, {given.outcome})
        said.append(f"{build} {verify(build, own, {given.outcome})}")
    print(f"{given.meter} {given.counter} is {given.outcome}: {', '.join(said)}")


if __name__ == "__main__":
    main()
