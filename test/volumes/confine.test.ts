// Tests what a confined program can reach, and that it ends with its caller. A second temporary directory is the outside.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { type ConfinedExit, type ConfinedProgram, startConfined } from "../../native/index.ts";
import { shell, temporaryDir } from "./support/plain-volumes.ts";

async function run(script: string, more: Partial<ConfinedProgram> = {}): Promise<ConfinedExit & { stdout: string }> {
  const program = { path: "/bin/bash", args: ["-c", script], mounts: [], ...more };
  const { exited, stdout } = startConfined(program, new AbortController().signal);
  return { stdout: (await text(stdout)).trim(), ...(await exited) };
}

test("a program reaches only its directories, even through symlinks, and writes only to writable ones", async (t) => {
  const [source, target, outside] = [temporaryDir(t), temporaryDir(t), temporaryDir(t)];
  shell("echo outside > f", outside);
  shell(
    `echo inside > f; ln -s ${outside} absolute; ln -s ../../../../..${outside} relative; mknod null c 1 3`,
    source,
  );
  assert.equal(readFileSync(join(source, "relative/f"), "utf8"), "outside\n");
  const mounts = [
    { source, target: "/from" },
    { source: target, target: "/to", writable: true },
  ];
  assert.equal((await run("cp /from/f /to/f && cat /to/f", { mounts })).stdout, "inside");
  for (const link of ["/from/absolute", "/from/relative", outside])
    assert.match(
      (await run(`cat ${link}/f || touch ${link}/new`, { mounts })).stderr,
      /No such file.*\n.*No such file/,
    );
  for (const dir of ["/from", "/"]) assert.match((await run(`touch ${dir}/new`, { mounts })).stderr, /Read-only/);
  assert.match((await run("cat /from/null", { mounts })).stderr, /Permission denied/);
  assert.match((await run("mount -t tmpfs none /to", { mounts })).stderr, /permission denied/i);
  assert.match((await run("chroot /to", { mounts })).stderr, /not permitted/);
  assert.equal((await run("awk '$4 ~ /^rw/ { print $2 }' /proc/self/mounts | sort", { mounts })).stdout, "/tmp\n/to");
  assert.deepEqual([readdirSync(outside), readdirSync(target)], [["f"], ["f"]]);
});

test("it has the host's network only on request", async (t) => {
  const server = createServer((socket) => socket.end("hello")).listen(0, "127.0.0.1");
  t.after(() => void server.close());
  await once(server, "listening");
  const script = `cat < /dev/tcp/127.0.0.1/${(server.address() as AddressInfo).port} && test -e /etc/hosts`;
  assert.match((await run(script)).stderr, /Network is unreachable/);
  assert.deepEqual(await run(script, { network: true }), { code: 0, stdout: "hello", stderr: "" });
});

test("it reports the exit status and the end of the error output, and inherits no environment", async () => {
  const { code, stderr } = await run("seq 100000 >&2; exit 3");
  assert.ok(code === 3 && stderr.length <= 4096 && stderr.endsWith("\n100000"));
  const { stdout } = await run("env | cut -d= -f1 | sort | xargs; nice", { env: { OWN: "1" }, lowPriority: true });
  assert.equal(stdout, "HOME LC_ALL OWN PATH PWD SHLVL _\n10");
  const missing = await run("true", { mounts: [{ source: "/nonexistent", target: "/data" }] });
  assert.deepEqual([missing.code, missing.stderr], [125, "mounting /nonexistent: no such file or directory"]);
});

/** A detached child holds a lock on /data until it dies. */
const LOCKER = "setsid flock /data sh -c 'echo locked; sleep 60' & wait";

test("an abort kills its children before it settles", async (t) => {
  const dir = temporaryDir(t);
  const stop = new AbortController();
  const program = { path: "/bin/sh", args: ["-c", LOCKER], mounts: [{ source: dir, target: "/data" }] };
  const { exited, stdout } = startConfined(program, stop.signal);
  await once(stdout, "data");
  assert.throws(() => shell("flock -n . true", dir));
  stop.abort(new Error("cancelled"));
  await assert.rejects(exited, /cancelled/);
  shell("flock -n . true", dir);
});

test("its children die when the daemon is killed", async (t) => {
  const dir = temporaryDir(t);
  const program = { path: "/bin/sh", args: ["-c", LOCKER], mounts: [{ source: dir, target: "/data" }] };
  const module = join(import.meta.dirname, "../../native/confine/confine.ts");
  const script = `require("${module}").startConfined(${JSON.stringify(program)}, AbortSignal.any([])).stdout.pipe(process.stdout)`;
  const daemon = spawn(process.execPath, ["-e", script], { stdio: ["ignore", "pipe", "inherit"] });
  await once(daemon.stdout, "data");
  assert.throws(() => shell("flock -n . true", dir));
  daemon.kill("SIGKILL");
  shell("flock -w 20 . true", dir);
});
