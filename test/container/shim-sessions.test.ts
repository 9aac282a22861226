// Shim features that only standalone containers need: waiting for slow readers, detached execs and shared mounts.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";

import { Harness, bound, collect, execIn } from "./support/harness.ts";

const harness = new Harness();
after(() => harness.close());

test("a slow reader that the shim waits for loses nothing, even if the container is removed on exit", async () => {
  const made = await harness.make({ args: ["head", "-c", "6000000", "/dev/zero"] });
  const session = await made.container.attach({ stdin: false, stallTimeoutMs: 600_000 }, bound());
  await made.container.start(bound());
  const removed = made.container.wait(bound()).then(() => harness.remove(made));
  let bytes = 0;
  for await (const piece of session.stdout) bytes += await setTimeout(5, piece.length);
  assert.deepEqual([bytes, await session.wait()], [6_000_000, 0]);
  await removed;
});

test("the wait for a stalled reader times out, and the container continues", async () => {
  const { container } = await harness.make({ args: ["head", "-c", "6000000", "/dev/zero"] });
  const session = await container.attach({ stdin: false, stallTimeoutMs: 1 }, bound());
  await container.start(bound());
  assert.equal((await container.wait(bound())).code, 0);
  await assert.rejects(session.wait(), /session was disconnected/);
});

test("the first process's terminal is resized", async () => {
  const { container } = await harness.make({ args: ["stty", "size"], process: { terminal: true } });
  const session = await container.attach({ stdin: false, stallTimeoutMs: 600_000 }, bound());
  container.resize({ columns: 101, rows: 33 });
  await container.start(bound());
  assert.equal(await collect(session.stdout), "33 101\r\n");
});

test("a command may have every capability, and outlive its session", async () => {
  const { container } = await harness.start({ args: ["sleep", "1000"] });
  const args = ["sh", "-c", "cat; echo unread; grep CapBnd /proc/self/status > /tmp/said"];
  const plain = { env: [], cwd: "", user: "", tty: false, stdin: true, size: undefined };
  const session = await container.exec({ ...plain, args, privileged: true, outlivesSession: true }, bound());
  assert.ok(container.processes().includes(session.pid));
  session.close();
  const { stdout } = await execIn(container, [
    "timeout",
    "60",
    "sh",
    "-c",
    "until grep -s . /tmp/said; do sleep 0.02; done",
  ]);
  assert.equal(stdout, /^CapBnd.*\n/m.exec(readFileSync("/proc/self/status", "utf8"))?.[0]);
});

test("a mount in a shared bind propagates to the host, and one in a slave bind does not", async (t) => {
  const source = join(harness.bed.base, "shared");
  mkdirSync(source);
  execFileSync("mount", ["-t", "tmpfs", "--make-shared", "tmpfs", source]);
  t.after(() => execFileSync("umount", ["--lazy", source]));
  const able = ["CAP_SYS_ADMIN"];
  for (const propagation of ["rslave", "rshared"]) {
    const { stderr } = await harness.run({
      args: ["sh", "-c", "mkdir -p /m/in; mount -t tmpfs tmpfs /m/in"],
      mounts: [{ destination: "/m", type: "bind", source, options: ["rbind", propagation] }],
      process: { capabilities: { bounding: able, effective: able, permitted: able } },
      linux: { rootfsPropagation: "rshared" },
    });
    assert.equal(stderr, "");
    assert.equal(readFileSync("/proc/mounts", "utf8").includes(`${source}/in`), propagation === "rshared");
  }
});
