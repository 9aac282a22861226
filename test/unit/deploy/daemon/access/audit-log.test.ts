// The audit log: its order, filters and bounds, and what it does after a crash or without a disk.

import assert from "node:assert/strict";
import { appendFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { AuditFile } from "../../../../../deploy/daemon/access/audit/file.ts";
import { AuditLog, DENIALS_PER_MINUTE_MAX } from "../../../../../deploy/daemon/access/audit/log.ts";
import { createLogger } from "../../../../../proto/base/log.ts";
import { AuditEntry, ReadAuditRequest } from "../../../../../proto/gen/audit.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { folderOf } from "../http/served.ts";

const user = (name: string) => ({ kind: "user", name, keyHash: "00", addr: "10.0.0.9:5000" }) as const;

function open(stateDir: string) {
  const clock = new ManualClock();
  const lines: string[] = [];
  const logger = createLogger({ component: "t", level: "info", now: () => 0, write: (line) => lines.push(line) });
  const log = new AuditLog({ stateDir, clock, logger });
  const read = async (request = {}) => (await collectPages(log.read(ReadAuditRequest.create(request)))).entries;
  return { clock, lines, log, read };
}

test("execs and denials are read in order, by user, action and time", async (t) => {
  const { clock, log, read } = open(folderOf(t));
  await log.denial(user("ci"), "RemoveNode", "requires the admin role");
  await clock.advance(1_000);
  await log.exec(user("ci"), "task shop_web.1", "sh");
  await clock.advance(1_000);
  await log.exec({ kind: "local" }, "container db", undefined);
  const all = await read();
  assert.deepEqual(
    all.map((entry) => [entry.action, entry.user, entry.address, entry.target, entry.detail]),
    [
      ["denied", "ci", "10.0.0.9:5000", "RemoveNode", "requires the admin role"],
      ["exec", "ci", "10.0.0.9:5000", "task shop_web.1", "sh"],
      ["attach", "root", "", "container db", ""],
    ],
  );
  assert.deepEqual(await read({ filters: [{ key: "user", values: ["ci"] }] }), all.slice(0, 2));
  assert.deepEqual(await read({ filters: [{ key: "action", values: ["exec"] }] }), [all[1]]);
  assert.deepEqual(await read({ sinceMs: clock.now() - 1_000, untilMs: clock.now() - 1 }), [all[1]]);
  await assert.rejects(read({ filters: [{ key: "who", values: ["ci"] }] }), /valid filters are user, action, target/);
});

test("the filter for a user finds what they did through another node", async (t) => {
  const { log, read } = open(folderOf(t));
  const authors = ["root on m1", "ann@example.com as support (user)"];
  for (const author of authors) await log.exec({ kind: "local", user: author }, "container db", "sh");
  const found = async (name: string) =>
    (await read({ filters: [{ key: "user", values: [name] }] })).map((each) => each.user);
  assert.deepEqual([await found("root"), await found("support")], [[authors[0]], [authors[1]]]);
});

test("one user's flood of denials is cut short, says so, and hides nobody else's", async (t) => {
  const { clock, log, read } = open(folderOf(t));
  for (let count = 0; count < 500; count++) await log.denial(user("ci"), "Backup", "no");
  await log.denial(user("bob"), "Backup", "no");
  const entries = await read();
  assert.equal(entries.length, DENIALS_PER_MINUTE_MAX + 2);
  assert.match(entries.at(-2)?.detail ?? "", /too many denials/);
  assert.equal(entries.at(-1)?.user, "bob");
  await clock.advance(60_000);
  await log.denial(user("ci"), "Shutdown", "no");
  assert.equal((await read()).at(-1)?.target, "Shutdown");
});

test("a caller's text is bounded and cannot forge an entry or control a terminal", async (t) => {
  const { log, read } = open(folderOf(t));
  await log.exec(user("ci"), "x".repeat(100_000), 'sh\n{"user":"root"}\u001b[2J');
  assert.deepEqual(
    (await read()).map(({ detail, target }) => [target.length, detail]),
    [[512, 'sh {"user":"root"}\\x1b[2J']],
  );
});

test("the file keeps the newest entries within twice its limit, for root only", async (t) => {
  const dir = folderOf(t);
  const file = new AuditFile(join(dir, "log"), 1_000);
  await Promise.all(Array.from({ length: 100 }, (_, atMs) => file.append(AuditEntry.create({ atMs }))));
  const times = (await file.read()).map(({ atMs }) => atMs);
  assert.ok(times.length > 10);
  assert.deepEqual(times, [...Array(100).keys()].slice(-times.length));
  assert.deepEqual(readdirSync(dir), ["log", "log.1"]);
  for (const { mode, size } of readdirSync(dir).map((name) => statSync(join(dir, name))))
    assert.deepEqual([mode & 0o777, size <= 1_000], [0o600, true]);
});

test("a line that a crash cut short loses no other entry", async (t) => {
  const dir = folderOf(t);
  await open(dir).log.exec(user("ci"), "task a", "sh");
  appendFileSync(join(dir, "audit", "execs.jsonl"), '{"atMs":1,"act');
  const { log, read } = open(dir);
  await log.exec(user("ci"), "task b", "sh");
  assert.deepEqual(
    (await read()).map(({ target }) => target),
    ["task a", "task b"],
  );
});

test("an entry that cannot be written goes to the daemon's log", async (t) => {
  const dir = folderOf(t);
  writeFileSync(join(dir, "audit"), "");
  const { lines, log } = open(dir);
  await log.exec({ kind: "local", user: "alice (as root)" }, "container db", "psql");
  assert.match(lines.join(""), /failed to write to the audit log.*alice \(as root\).*container db.*psql/);
});

test("polling the alerts is recorded once per user and day", async (t) => {
  const { clock, lines, log, read } = open(folderOf(t));
  for (let hour = 0; hour <= 24; hour++) {
    for (const name of ["ci", "bob"]) await log.alertListing(user(name));
    await clock.advance(3_600_000);
  }
  assert.deepEqual(
    (await read()).map((entry) => entry.user),
    ["ci", "bob", "ci", "bob"],
  );
  assert.equal(lines.length, 4);
});
