// Tests shipping logs from real files to Redis across outages, restarts, rotation and removal.

import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { LogShipper } from "../../../../agent/index.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { recordText } from "../../../../proto/model/redis/helpers.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { fastClock } from "../../../support/time/fast-clock.ts";
import { MemorySink } from "../../../support/agent/memory-sink.ts";

function numbers(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, index) => from + index);
}

class Bench {
  readonly base = mkdtempSync(join(tmpdir(), "shipper-"));
  readonly archive = new MemorySink();
  #daemon = new AbortController();
  #shipper: LogShipper | undefined;

  async restart(): Promise<void> {
    this.#daemon.abort();
    const { signal } = (this.#daemon = new AbortController());
    const deps = { redis: this.archive, clock: fastClock, random: seededRandom(1), logger: silentLogger };
    this.#shipper = new LogShipper({ ...deps, signal, spoolDir: join(this.base, "spool") });
    await this.#shipper.open();
  }

  log(id: string): string {
    return join(this.base, id, "output.log");
  }

  /** Each line's text is its number. */
  say(id: string, lines: readonly number[], atUs = 1e15): void {
    mkdirSync(join(this.base, id), { recursive: true });
    const head = existsSync(this.log(id)) ? "" : `# ${lines[0]}\n`;
    appendFileSync(this.log(id), head + lines.map((line) => `${atUs} o F ${line}\n`).join(""));
  }

  follow(id: string): void {
    const task = { id, serviceName: "web", slot: 1, nodeId: "n1", nodeName: "w1" };
    this.#shipper?.follow(join(this.base, id), { task, isEnded: false });
  }

  async remove(id: string): Promise<void> {
    await this.#shipper?.rescue(join(this.base, id));
    rmSync(join(this.base, id), { recursive: true });
  }

  async expect(id: string, lines: readonly number[]): Promise<void> {
    const sent = (): number[] =>
      this.archive.records
        .filter(({ part }) => part === `task:${id}`)
        .map((record) => Number(recordText(record, "line")));
    await spinUntil(() => sent().at(-1) === lines.at(-1));
    assert.deepEqual(sent(), lines);
  }

  get lost(): number[] {
    return this.archive.losses.map(({ records }) => records);
  }

  [Symbol.dispose](): void {
    this.#daemon.abort();
    rmSync(this.base, { recursive: true, force: true, maxRetries: 3 });
  }
}

test("lines arrive once across rotation, a clock moving back and a restart without the cursor", async () => {
  using bench = new Bench();
  await bench.restart();
  bench.say("a", numbers(1, 700));
  bench.follow("a");
  await bench.expect("a", numbers(1, 700));
  bench.say("a", [701], 1e14);
  renameSync(bench.log("a"), `${bench.log("a")}.1`);
  bench.say("a", [702], 1e14);
  await bench.expect("a", numbers(1, 702));
  await bench.restart();
  writeFileSync(join(bench.base, "a", "shipped.json"), "");
  bench.say("a", [703]);
  bench.follow("a");
  await bench.expect("a", numbers(1, 703));
  assert.deepEqual(bench.lost, []);
});

test("counts lines that rotation removes before they are sent", async () => {
  using bench = new Bench();
  await bench.restart();
  bench.say("a", [1, 2]);
  bench.follow("a");
  await bench.expect("a", [1, 2]);
  rmSync(bench.log("a"));
  bench.say("a", [10]);
  await bench.expect("a", [1, 2, 10]);
  assert.deepEqual(bench.lost, [7]);
});

test("if tasks are removed while Redis is down, the next daemon sends what fit in the spool", async () => {
  using bench = new Bench();
  bench.archive.isAway = true;
  await bench.restart();
  for (const id of ["big", "small"]) {
    bench.say(id, [1, 2, 3]);
    writeFileSync(`${bench.log(id)}.1`, "");
    if (id === "big") truncateSync(`${bench.log(id)}.1`, 2 ** 28);
    bench.follow(id);
    await bench.remove(id);
  }
  await spinUntil(() => readdirSync(join(bench.base, "spool")).length === 1);
  await bench.restart();
  bench.archive.isAway = false;
  await bench.expect("small", [1, 2, 3]);
  await spinUntil(() => readdirSync(join(bench.base, "spool")).length === 0);
  assert.deepEqual(bench.lost, [3]);
});

test("a log that cannot be spooled, as on a full disk, is counted and uses no space", async () => {
  using bench = new Bench();
  bench.archive.isAway = true;
  await bench.restart();
  mkdirSync(join(bench.base, "spool/a/shipped.json.tmp"), { recursive: true });
  bench.say("a", [1, 2, 3]);
  bench.follow("a");
  await bench.remove("a");
  assert.deepEqual(readdirSync(join(bench.base, "spool")), []);
  assert.deepEqual(bench.lost, [3]);
});

test("without Redis a log is removed with its task, and a Redis configured later gets the others in full", async () => {
  using bench = new Bench();
  bench.archive.set(false);
  await bench.restart();
  for (const id of ["a", "b"]) {
    bench.say(id, [1, 2]);
    bench.follow(id);
  }
  await bench.remove("a");
  assert.deepEqual(readdirSync(bench.base), ["b"]);
  bench.archive.set(true);
  await bench.expect("b", [1, 2]);
});
