#!/usr/bin/python3 -B
"""Boots the firmware in QEMU against a local network, disturbs it, and verifies what the ledger certifies.

It starts with the tutorial's commands, and ends by comparing the tutorial's figures with what it has measured.

    check.py [directory of the programs, default bin]
"""

import json
import os
import re
import shutil
import signal
import statistics
import sys
import tempfile
from pathlib import Path

import unit
from rig import HERE, METER, METER_DIRECTORY, TRUST, Rig, intact, require, run, with_checksum, without_checksum

SOURCE = HERE.parent.parent
TUTORIAL = SOURCE / "docs/tutorials/firmware.md"
RECORDING = SOURCE / "meter/testdata/example.csv"
FLASH = Path("unit/flash.bin")
SLOTS = 32
TOLERANCE = 0.05  # of the tutorial's figures


def command(name: str, *arguments: str | Path, code: int = 0) -> None:
    run(HERE / "unit.py", name, "unit", *arguments, codes=(code,))


def change_last_digit(text: bytes) -> bytes:
    return text[:-1] + (b"1" if text.endswith(b"0") else b"0")


class Drill(Rig):
    newest = 0  # the newest counter that the unit should have signed
    discarded = 0  # the only counter that should never be certified

    def boot(self) -> None:
        self.reset()
        self.expect_ready()

    def expect_ready(self) -> None:
        self.wait("readiness", lambda: re.search(r"ready for sample \d+\n", self.unit.logged()))
        require(f"ready for sample {self.newest + 1}\n" in self.unit.logged(), f"want counter {self.newest + 1}")

    def capture(self) -> None:
        """Replays a vehicle. On a busy machine the relay's time can lag, and the vehicle must then pass again."""
        self.newest += 1
        for _ in range(10):
            start = len(self.unit.logged())
            command("vehicle", RECORDING)
            self.wait("a capture", lambda: re.search("is stored|missed a vehicle.*\n", self.unit.logged()[start:]))
            if "the clock is behind" not in self.unit.logged()[start:]:
                break
        require(f"sample {self.newest} is stored" in self.unit.logged(), f"sample {self.newest} was not stored")

    def expect_certified(self) -> None:
        self.expect(f"sample {self.newest} is certified")

    def measure(self) -> None:
        self.capture()
        self.expect_certified()

    def miss(self, why: str, recording: Path = RECORDING) -> None:
        command("vehicle", recording)
        self.expect(f"missed a vehicle: {why}")

    def follow_the_tutorial(self) -> None:
        self.start_network()
        os.environ.update(self.variables, src=str(SOURCE))
        blocks = re.findall(r"^```bash\n(.*?)^```$", TUTORIAL.read_text(), re.MULTILINE | re.DOTALL)
        self.shell.start("bash", "-euc", "exec >&2\n" + "".join(blocks) + "wait; echo followed")
        self.wait("the tutorial's end", self.shell.exited)
        require(self.shell.logged().endswith("followed\n"), "a command of the tutorial failed")
        self.shell.stop()
        self.newest = 1
        self.restart_relay()
        self.boot()
        self.measure()

    def misuse_the_unit(self) -> None:
        command("run", code=1)  # it is running already
        Path("commas.csv").write_text("0,25;0,5\n")
        command("vehicle", "commas.csv", code=1)
        Path("long.csv").write_text("0,0\n" * 1025)
        self.miss("the recording is too long", Path("long.csv"))

        self.unit.stop()
        command("vehicle", RECORDING, code=1)
        command("provision", "5", code=1)  # without a digest, sample 5 would break the chain
        command("provision", "1", "ab" * 32, code=1)
        command("provision", "1")
        self.boot()
        self.expect("ignored the provisioned position")

    def reset_in_mid_line(self) -> None:
        def tear(line: bytes) -> bytes:
            if not line.startswith(b'{"header"'):
                return line
            self.unit.stop()
            return line[:len(line) // 2]

        self.to_relay = tear
        self.capture()
        self.wait("a torn line", lambda: self.unit.child is None)
        self.to_relay = intact
        self.boot()
        self.expect_certified()

    def restart_the_relay_before_its_answer(self) -> None:
        self.to_unit = lambda line: b""
        self.capture()
        self.wait("a receipt", (METER_DIRECTORY / f"receipts/{self.newest}.tlog").exists)
        self.unit.write(b"certif")
        self.restart_relay()
        self.to_unit = intact
        self.expect_certified()

    def flood_the_line_during_a_capture(self) -> None:
        """Hides the only copy of an answer across the end of the full receive buffer."""
        answers: list[bytes] = []

        def withhold(line: bytes) -> bytes:
            if line.startswith(b"certified %d " % self.newest):
                answers.append(line)
            return b""

        self.to_unit = withhold
        self.capture()
        self.wait("an answer", lambda: answers)
        command("vehicle", RECORDING)
        self.wait("a recording", lambda: not Path("unit/vehicle.raw").exists())
        noise = b"x" * 500 + b"\n"
        self.unit.write(noise + answers[0] + 3 * noise)
        self.expect_certified()
        self.to_unit = intact
        self.newest += 1
        self.expect_certified()

    def fill_the_flash_without_a_network(self) -> None:
        self.network.stop()
        for _ in range(SLOTS):
            self.capture()
        self.miss("the outbox is full")
        self.expect("sent a heartbeat with status 9\n")

    def reset_without_a_network(self) -> None:
        self.reset()
        self.expect(f"started with {SLOTS} queued")
        self.miss("the time is unknown")
        require("heartbeat" not in self.unit.logged(), "the unit signed a heartbeat without knowing the time")
        self.start_network()
        self.expect_ready()
        self.expect_certified()

    def wait_for_a_certified_heartbeat(self) -> None:
        def is_certified() -> bool:
            silence = json.loads(run("lacre", "meter", "silence", "--silent", "1ms", "--json", codes=(0, 1, 2)))
            return any(row["meter"] == METER and row.get("kind") == "heartbeat" for row in silence["listed"])

        self.boot()
        self.wait("a heartbeat on the ledger", is_certified)

    def restore_an_old_flash(self) -> None:
        def damage_signature(line: bytes) -> bytes:
            return with_checksum(change_last_digit(without_checksum(line))) if line.startswith(b"position") else line

        old = FLASH.read_bytes()
        self.measure()
        self.unit.stop()
        FLASH.write_bytes(old)
        self.to_unit = damage_signature
        self.restart_relay()
        self.reset()
        self.expect("did not sign the relay's position")
        self.miss("the time is unknown")
        self.to_unit = intact
        self.expect_ready()
        self.measure()

    def provision_an_old_flash(self) -> None:
        """The relay hides the position, so only the technician's order prevents a second use of a counter."""
        old = FLASH.read_bytes()
        self.measure()
        self.unit.stop()
        FLASH.write_bytes(old)
        command("provision", *run("./relay", "--position", *self.relay_arguments()).split())
        self.to_unit = lambda line: with_checksum(b"position none") if line.startswith(b"position") else line
        self.boot()
        self.to_unit = intact
        self.measure()

    def erase_the_outbox(self) -> None:
        for _ in range(2):  # the second round shows that provisioning works only once
            self.unit.stop()
            FLASH.write_bytes(FLASH.read_bytes()[:unit.OUTBOX].ljust(unit.FLASH_SIZE, unit.ERASED))
            self.reset()
            self.expect("halted: the outbox is blank")
            self.unit.stop()
            command("provision", *run("./relay", "--position", *self.relay_arguments()).split())
            self.boot()
            self.measure()

    def retry_a_refused_sample(self) -> None:
        def damage_raw_vector(line: bytes) -> bytes:
            if not line.startswith(b'{"header"'):
                return line
            return with_checksum(change_last_digit(without_checksum(line).removesuffix(b'"}')) + b'"}')

        self.to_relay = damage_raw_vector
        self.capture()
        refused = self.newest
        self.expect(f"sample {refused} is refused")
        self.to_relay = intact
        self.boot()
        self.expect("sent a heartbeat with status 2\n")
        self.measure()

        self.unit.stop()
        command("retry")
        self.boot()
        self.expect(f"sample {refused} is certified")

    def set_the_clock_a_day_ahead(self) -> None:
        def add_a_day(line: bytes) -> bytes:
            if not line.startswith(b"head "):
                return line
            block, _, now = without_checksum(line).rpartition(b" ")
            return with_checksum(b"%s %d" % (block, int(now) + 86400 * 10**9))

        self.to_unit = add_a_day
        self.boot()
        self.capture()
        self.discarded = self.newest
        self.expect(f"sample {self.discarded} is refused")
        self.to_unit = intact

        self.unit.stop()
        command("discard")
        self.boot()
        self.expect("sent a heartbeat with status 0\n")
        self.measure()

    def verify_the_ledger(self) -> None:
        self.unit.stop()
        on_cable = self.newest - 1  # the tutorial sent the first
        require(len(self.sent_samples) == on_cable, f"{len(self.sent_samples)} samples for {on_cable} counters")

        wanted = [counter for counter in range(1, self.newest + 1) if counter != self.discarded]
        rows = run("lacre", "meter", "measurements", METER, "--json").splitlines()
        counters = sorted(json.loads(row)["counter"] for row in rows)
        require(counters == wanted, f"the ledger has the counters {counters}, want {wanted}")
        for counter in wanted:
            verify_receipt(counter)

        events = json.loads(run("lacre", "events", "--json"))["events"]
        require(not events, f"the ledger has security events: {events}")
        audit = json.loads(run("lacre", "audit", "--json"))
        require(audit["reExecuted"] == len(wanted) and not audit["findings"], f"the audit reports {audit}")
        print(f"  {len(wanted)} receipts verified")

    def compare_the_figures(self) -> None:
        page = TUTORIAL.read_text()
        stale = []
        for name, measured in figures(self.unit.log.read_text()).items():
            print(f"  {name}: {measured:,}")
            row = re.search(rf"^\| {name} \| ([\d,]+)", page, re.MULTILINE)
            if not row or abs(int(row[1].replace(",", "")) - measured) > TOLERANCE * measured:
                stale.append(name)
        compiler = "GCC " + run("arm-none-eabi-gcc", "-dumpversion").strip()
        if compiler in page:
            require(not stale, f"update these figures in {TUTORIAL}: {stale}")
        else:
            print(f"NOT COMPARED: the tutorial's figures are not for {compiler}")


def verify_receipt(counter: int) -> None:
    receipt = METER_DIRECTORY / f"receipts/{counter}.tlog"
    report = json.loads(run("lacre", "receipt", "verify", receipt, "--trust", TRUST, "--json",
                            "--network", ".lacre/dev"))
    summary = report["summary"]
    got = [report["verdict"], summary["meter"], summary["counter"], summary["codeName"], summary["clockSync"]]
    wanted = ["verified", METER, counter, "VALID", "not synchronised"]
    require(got == wanted, f"{receipt} has {got}, want {wanted}")
    speed = next(float(value["text"]) for value in summary["measured"] if value["name"] == "speed")
    require(abs(speed - 72) < 0.01, f"{receipt} has {speed} km/h, want 72")


def figures(console: str) -> dict[str, int]:
    """Returns the rows of the tutorial's table. firmware.ld enforces the budgets for flash and RAM."""
    def costs(what: str) -> list[int]:
        return [int(number) for number in re.findall(rf"cost: (\d+) {what}\n", console)]

    sections = run("arm-none-eabi-size", "-A", "build/firmware.elf")
    variables = sum(int(size) for size in re.findall(r"^\.(?:data|bss) +(\d+)", sections, re.MULTILINE))
    stack = max(costs("bytes of stack"))
    # A microsecond is 1,000 instructions: see unit.QEMU.
    steps = [1000 * statistics.median_high(costs(f"us to {step}")) for step in ("sign and store", "send", "release")]
    return {
        "flash for the program": Path("build/firmware.bin").stat().st_size,
        "RAM": variables + stack,
        "of which stack": stack,
        "instructions for each sample": sum(steps),
        "of which to sign and store": steps[0],
    }


def main() -> None:
    programs = Path(sys.argv[1] if len(sys.argv) > 1 else "bin").resolve()
    if not (programs / "lacre").exists():
        sys.exit(f'check.py: {programs} has no lacre: run "make build"')
    os.environ["PATH"] = f"{programs}:{os.environ['PATH']}"
    for name in ("LACRE_NETWORK", "LACRE_TRUST", "LACRE_STRICT"):  # never act on the user's own network
        os.environ.pop(name, None)
    if os.environ.get("BEARSSL"):
        os.environ["BEARSSL"] = os.path.abspath(os.environ["BEARSSL"])
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    work = tempfile.mkdtemp(prefix="lacre firmware ")  # with spaces, to test quoting
    os.chdir(work)

    drill = Drill()
    try:
        for step in (
            drill.follow_the_tutorial,
            drill.misuse_the_unit,
            drill.reset_in_mid_line,
            drill.restart_the_relay_before_its_answer,
            drill.flood_the_line_during_a_capture,
            drill.fill_the_flash_without_a_network,
            drill.reset_without_a_network,
            drill.wait_for_a_certified_heartbeat,
            drill.restore_an_old_flash,
            drill.provision_an_old_flash,
            drill.erase_the_outbox,
            drill.retry_a_refused_sample,
            drill.set_the_clock_a_day_ahead,
            drill.verify_the_ledger,
            drill.compare_the_figures,
        ):
            print(step.__name__.replace("_", " "), flush=True)
            step()
    except AssertionError as error:
        logs = run("tail", "-n", "12", *Path().glob("*.log"))
        sys.exit(f"{logs}\nFAILED: {error}\neverything is kept in {work}")
    finally:
        drill.close()
    shutil.rmtree(work)
    print("all checks passed")


if __name__ == "__main__":
    main()
