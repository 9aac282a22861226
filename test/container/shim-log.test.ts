// The shim's log and its reader: rotation, following, tails, long lines and lost lines.

import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { after, test } from "node:test";

import { type LogLineRecord, readExitFile, readLogs } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { Harness, type Made, bound, execIn, logOf, textOf } from "./support/harness.ts";

const harness = new Harness();
after(() => harness.close());

const sh = (script: string): readonly string[] => ["sh", "-c", script];

async function ended(script: string, log: { readonly maxBytes: number; readonly maxFiles: number }): Promise<Made> {
  const made = await harness.start({ args: sh(script), log });
  assert.equal((await made.container.wait(bound())).code, 0);
  return made;
}

function follow(made: Made, change: { readonly tail?: number } = {}): AsyncGenerator<LogLineRecord, void, undefined> {
  return readLogs(
    {
      path: made.logPath,
      follow: true,
      tail: change.tail,
      sinceMs: 0,
      stdout: true,
      stderr: true,
      clock: systemClock,
      ended: () => readExitFile(join(made.dir, "exit.json")) !== undefined,
    },
    bound(),
  );
}

function numbers(lines: readonly LogLineRecord[]): number[] {
  return textOf(lines, false).trim().split("\n").map(Number);
}

test("a log rotates by size, keeps the configured number of files and reads as one", async () => {
  const made = await ended("seq 1 2000", { maxBytes: 4000, maxFiles: 4 });
  const files = readdirSync(dirname(made.logPath)).filter((name) => name.startsWith(basename(made.logPath)));
  assert.equal(files.length, 4);
  for (const file of files) assert.ok(statSync(join(dirname(made.logPath), file)).size < 4100);
  const kept = numbers(await logOf(made));
  assert.equal(kept.at(-1), 2000);
  assert.ok(kept.length > 300 && kept.length < 2000);
  assert.deepEqual(
    kept,
    Array.from({ length: kept.length }, (_, index) => 2001 - kept.length + index),
  );
  await harness.remove(made);
});

test("with a single file, rotation starts the log over", async () => {
  const made = await ended("seq 1 1000", { maxBytes: 4000, maxFiles: 1 });
  assert.ok(statSync(made.logPath).size < 4100);
  assert.equal(numbers(await logOf(made)).at(-1), 1000);
  await harness.remove(made);
});

test("a tail returns the last lines, across files and by stream", async () => {
  const made = await ended("seq 1 2000; seq 1 5 >&2; printf open", { maxBytes: 4000, maxFiles: 10 });
  const last = numbers(await logOf(made, { tail: 500 })).filter((number) => !Number.isNaN(number));
  assert.ok(last.length >= 494 && last[0] !== undefined && last[0] > 1490);
  const three = readLogs(
    {
      path: made.logPath,
      follow: false,
      tail: 3,
      sinceMs: 0,
      stdout: false,
      stderr: true,
      clock: systemClock,
      ended: () => true,
    },
    bound(),
  );
  const lines: LogLineRecord[] = [];
  for await (const line of three) lines.push(line);
  assert.equal(textOf(lines, true), "3\n4\n5\n");
  assert.deepEqual(await logOf(made, { tail: 0 }), []);
  assert.equal(textOf(await logOf(made, { tail: 1 }), false), "open");
  await harness.remove(made);
});

test("a line longer than 16 KiB comes in parts and loses nothing", async () => {
  const made = await ended("head -c 40000 /dev/zero | tr '\\0' 'x'; echo; echo end", { maxBytes: 0, maxFiles: 1 });
  const lines = await logOf(made);
  assert.equal(textOf(lines, false), `${"x".repeat(40_000)}\nend\n`);
  assert.equal(lines.length, 4);
  assert.deepEqual(
    lines.map((line) => line.kind === "line" && line.partial),
    [true, true, false, false],
  );
  await harness.remove(made);
});

test("following sees every line over many rotations and ends with the container", async () => {
  const made = await harness.make({
    args: sh("i=0; while [ $i -lt 1500 ]; do i=$((i+1)); echo $i; [ $((i % 100)) = 0 ] && sleep 0.02; done; true"),
    log: { maxBytes: 5000, maxFiles: 50 },
  });
  const lines: LogLineRecord[] = [];
  const following = (async () => {
    for await (const line of follow(made)) lines.push(line);
  })();
  await made.container.start(bound());
  await following;
  assert.deepEqual(
    numbers(lines),
    Array.from({ length: 1500 }, (_, index) => index + 1),
  );
  await harness.remove(made);
});

test("a follower that rotation overtook is told how many lines are missing", async () => {
  const made = await harness.make({
    args: sh("seq 1 100; while [ ! -e /go ]; do sleep 0.02; done; seq 101 5000; echo last"),
    log: { maxBytes: 4000, maxFiles: 2 },
  });
  const lines = follow(made);
  await made.container.start(bound());
  const seen: LogLineRecord[] = [];
  for (let next = await lines.next(); next.done !== true; next = await lines.next()) {
    seen.push(next.value);
    if (seen.length !== 50) continue;
    assert.equal((await execIn(made.container, ["touch", "/go"])).code, 0);
    await made.container.wait(bound());
  }
  const told = seen.reduce((sum, line) => sum + (line.kind === "lost" ? line.lines : 0), 0);
  const got = seen.filter((line) => line.kind === "line").length;
  assert.ok(told > 0);
  assert.equal(told + got, 5001);
  assert.ok(textOf(seen, false).endsWith("5000\nlast\n"));
  await harness.remove(made);
});

test("following stops when its reader does", async () => {
  const made = await harness.start({ args: sh("echo up; sleep 1000") });
  const abort = new AbortController();
  const reading = (async () => {
    const options = { path: made.logPath, follow: true, tail: undefined, sinceMs: 0, stdout: true, stderr: true };
    for await (const line of readLogs({ ...options, clock: systemClock, ended: () => false }, abort.signal)) {
      assert.equal(line.kind, "line");
      abort.abort(new Error("enough"));
    }
  })();
  await assert.rejects(reading, /enough/);
  await harness.remove(made);
});

test("a container that writes constantly is never blocked, and its log stays within its limits", async () => {
  const made = await harness.start({
    args: sh("timeout 1 yes some words to fill the log with; exit 0"),
    log: { maxBytes: 200_000, maxFiles: 3 },
  });
  await made.container.wait(bound());
  const lines = await logOf(made);
  assert.ok(lines.length > 5000);
  // The last line may be cut where the program was stopped.
  const whole = lines.filter((line) => line.kind === "line" && !line.stderr && !line.partial);
  assert.ok(whole.length >= lines.length - 2);
  for (const line of whole)
    assert.equal(line.kind === "line" && line.data.toString(), "some words to fill the log with");
  await harness.remove(made);
});

test("secret variables are redacted when they overlap, span lines or writes, or end the output", async () => {
  const secretEnv = ["A=abCdeF", "B=eFgh", 'C={\r\n  "key": 1\r\n}', "D=on"];
  const slowly = "for c in x a b C d e F g h - a b c - 1 2 3 4 5 6 7 8; do printf $c; sleep 0.01; done; echo";
  const script = `echo "<$A> $D"; echo "$C"; ${slowly}; printf "end $A"; printf abc >&2`;
  const { stderr, stdout } = await harness.run({ args: sh(script), secretEnv });
  assert.deepEqual([stdout, stderr], ["<***> on\n{\r\n  ***\r\n}\nx***-abc-12345678\nend ***", "abc"]);
  const long = await harness.run({ args: sh("yes $A- | head -n 30000 | tr -d '\\n'"), secretEnv });
  assert.equal(long.stdout, "***-".repeat(30_000));
});

/** Prints the lines at once and then byte by byte. A pair is a line and what the log shows instead. */
async function checkMasking(secretEnv: readonly string[], lines: readonly (string | [string, string])[]) {
  const text = (side: 0 | 1) => lines.map((line) => `${typeof line === "string" ? line : line[side]}\n`).join("");
  const script = 'printf %s "$0"; printf %s "$0" | { dd bs=1 2>/dev/null; } >&2';
  const { stderr, stdout } = await harness.run({ args: [...sh(script), text(0)], secretEnv, title: "my-shop.1.x" });
  assert.deepEqual([stdout, stderr], [text(1), text(1)]);
}

test("a common value is masked only where it is written as a credential", async () => {
  const values = ["DB_PASSWORD=postgres", "SIGNUP=true", "PORT=5432", "STAGE=production", "HOST=db.example.com"];
  await checkMasking(
    [...values, "ADMIN_PASS=my-shop", "PIN=x7", "API_TOKEN=top-secret"],
    [
      '{"dir":"/var/lib/postgresql","ready":true,"port":5432,"has_password":true}',
      "user postgres of my-shop connected to db.example.com:5432 in production at 15432",
      "password=postgresql user=postgres MY_PORT=5432 x7",
      [
        "postgres://postgres:postgres@db.example.com:5432/postgres",
        "postgres://postgres:***@db.example.com:5432/postgres",
      ],
      ["PGPASSWORD=postgres --password x7 STAGE=production", "PGPASSWORD=*** --password *** STAGE=***"],
      [
        String.raw`{"Password": "my-shop","m":"{\"pwd\":\"x7\"}"}`,
        String.raw`{"Password": "***","m":"{\"pwd\":\"***\"}"}`,
      ],
      [`${"-".repeat(200)} secret: postgres ${"-".repeat(200)}`, `${"-".repeat(200)} secret: *** ${"-".repeat(200)}`],
      ["got xtop-secrets", "got x***s"],
    ],
  );
});

test("masked JSON and logfmt lines keep their syntax", async () => {
  const [odd, pem] = ['a"b\\c&é1\\', "-----BEGIN KEY-----\nMIIEvQ+IBADAN\n-----END KEY-----"];
  await checkMasking(
    [`A=${odd}`, `B=${pem}`, "C=123456789012", 'D={"id":[7,"k9"]}', "E=nQ7-zzz", "F=4711"],
    [
      [JSON.stringify({ odd, pem }), String.raw`{"odd":"***","pem":"***\n***\n***"}`],
      [String.raw`{"go":"a\"b\\c\u0026é1\\","py":"a\"b\\c&\u00e91\\"}`, '{"go":"***","py":"***"}'],
      ['{"n":-9123456789012.5e3,"s":"123456789012","token":4711}', '{"n":"***","s":"***","token":"***"}'],
      ['12:00 [INFO] {"d":{"id":[7,"k9"]}} 123456789012', '12:00 [INFO] {"d":{"***":["***","***"]}} ***'],
      [String.raw`{"m":"x\nQ7-zzz"}`, '{"m":"x***"}'],
      [`level=info msg=${JSON.stringify(`got ${odd}`)} id=123456789012`, 'level=info msg="got ***" id=***'],
      [`plain ${odd} text`, "plain *** text"],
    ],
  );
});
