// Exec, terminals and attach for a running container.

import assert from "node:assert/strict";
import { once } from "node:events";
import { statSync } from "node:fs";
import { after, before, test } from "node:test";

import { runHealthCheck } from "../../agent/container/health/probe.ts";
import { STDIN_ANNOTATION } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { Harness, type Made, bound, collect, execIn, logOf, textOf } from "./support/harness.ts";

const harness = new Harness();
let long: Made;

before(async () => {
  long = await harness.start({ args: ["sleep", "1000"], process: { env: ["PATH=/bin", "A=1", "B=2"], cwd: "/tmp" } });
});
after(() => harness.close());

test("a command's exit code and both streams come back", async () => {
  const result = await execIn(long.container, ["sh", "-c", "echo out; echo err >&2; exit 42"]);
  assert.deepEqual(result, { code: 42, stdout: "out\n", stderr: "err\n" });
});

test("a command has the container's environment and working directory, with the requested overrides", async () => {
  const same = await execIn(long.container, ["sh", "-c", "echo $A $B $HOME; pwd"]);
  assert.equal(same.stdout, "1 2 /root\n/tmp\n");
  const other = await execIn(long.container, ["sh", "-c", "echo $A $B $C $HOME; pwd; id -u; id -g; id -G"], {
    env: ["B=3", "C=4"],
    cwd: "/bin",
    user: "bob",
  });
  assert.equal(other.stdout, "1 3 4 /home/bob\n/bin\n1000\n1001\n1001 2000\n");
});

test("a command is in the container's namespaces and cgroups", async () => {
  const { stdout } = await execIn(long.container, ["sh", "-c", "hostname; cat /proc/1/comm; cat /proc/self/cgroup"]);
  const lines = stdout.trim().split("\n");
  assert.deepEqual(lines.slice(0, 2), ["tiny", "sleep"]);
  const pids = lines.find((line) => /:pids:|^0::/.test(line));
  assert.match(pids ?? "", /:\/$/);
});

test("a command that cannot run is rejected with the reason", async () => {
  await assert.rejects(execIn(long.container, ["nope"]), {
    code: "NotFound",
    message: 'exec: "nope": executable file not found in $PATH',
  });
  await assert.rejects(execIn(long.container, ["true"], { user: "eve" }), /unable to find user eve/);
  await assert.rejects(execIn(long.container, ["true"], { cwd: "/nope" }), /working directory \/nope: no such file/);
  await assert.rejects(execIn(long.container, ["a\0b"]), /contains a NUL byte/);
});

test("a command receives all input and its EOF", async () => {
  const input = "0123456789abcdef".repeat(200_000);
  const { stdout } = await execIn(long.container, ["wc", "-c"], { input });
  assert.equal(stdout, `${input.length}\n`);
});

test("input for a command that never reads it blocks nothing", async () => {
  const { code } = await execIn(long.container, ["true"], { input: "x".repeat(10) });
  assert.equal(code, 0);
});

test("a slow reader applies backpressure and loses nothing", async () => {
  const session = await long.container.exec(
    {
      args: ["sh", "-c", "head -c 8000000 /dev/zero"],
      env: [],
      cwd: "",
      user: "",
      tty: false,
      stdin: false,
      size: undefined,
    },
    bound(),
  );
  session.stderr.resume();
  // eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- only its type is an interface
  await once(session.stdout, "readable");
  // Other sessions are still served.
  assert.equal((await execIn(long.container, ["echo", "hi"])).stdout, "hi\n");
  assert.equal((await collect(session.stdout)).length, 8_000_000);
  assert.equal(await session.wait(), 0);
});

test("output that a child writes after the command has ended arrives, with the command's exit code", async () => {
  const late = await execIn(long.container, ["sh", "-c", "(sleep 0.3; echo out; echo err >&2) & exit 3"]);
  assert.deepEqual(late, { code: 3, stdout: "out\n", stderr: "err\n" });
  const script = "mkfifo /tmp/pipe; sort -rn </tmp/pipe & seq 50000 >/tmp/pipe";
  const { stdout } = await execIn(long.container, ["sh", "-c", script]);
  assert.equal(stdout, Array.from({ length: 50_000 }, (_, index) => `${50_000 - index}\n`).join(""));
});

test("a child that keeps the output open, silent or not, does not keep the session open", async () => {
  const [silent, talking] = await Promise.all([
    execIn(long.container, ["sh", "-c", "sleep 1000 & echo started"]),
    execIn(long.container, ["sh", "-c", "while echo again; do sleep 0.1; done &"]),
  ]);
  assert.deepEqual(silent, { code: 0, stdout: "started\n", stderr: "" });
  assert.match(talking.stdout, /^(again\n)+$/);
});

test("a health check passes within its timeout although it leaves a child running", async () => {
  const check = { args: ["sh", "-c", "sleep 1000 & echo well"], timeoutMs: 2_000 };
  const { exitCode, output } = await runHealthCheck({ container: long.container, check, clock: systemClock }, bound());
  assert.deepEqual({ exitCode, output }, { exitCode: 0, output: "well" });
});

test("a slow reader does not use up the time that a child has to write", async () => {
  const args = ["sh", "-c", "head -c 3000000 /dev/zero &"];
  const request = { args, env: [], cwd: "", user: "", tty: false, stdin: false, size: undefined };
  const session = await long.container.exec(request, bound());
  session.stderr.resume();
  await execIn(long.container, ["sleep", "2.5"]);
  assert.equal((await collect(session.stdout)).length, 3_000_000);
});

test("a command with a terminal has its size, follows a resize, and ends the session when it exits", async () => {
  const session = await long.container.exec(
    {
      args: ["sh", "-c", "test -t 0 && test -t 1 && stty size; read line; stty size; exit 7"],
      env: [],
      cwd: "",
      user: "",
      tty: true,
      stdin: true,
      size: { columns: 101, rows: 33 },
    },
    bound(),
  );
  let output = "";
  // Register before anything reads, because the first read delivers the buffered output.
  session.stdout.on("data", (chunk: Buffer) => {
    output += chunk.toString();
    if (output.includes("33 101") && !output.includes("go")) {
      session.resize({ columns: 80, rows: 25 });
      void session.write(Buffer.from("go\r"));
    }
  });
  const seen = collect(session.stdout);
  session.stderr.resume();
  assert.equal(await session.wait(), 7);
  await seen;
  assert.match(output, /33 101\r\n[^]*25 80\r\n/);
});

test("a command with a terminal gets TERM, unless the container sets it", async () => {
  const script = ["sh", "-c", "echo $TERM"];
  assert.equal((await execIn(long.container, script, { tty: true })).stdout, "xterm\r\n");
  assert.equal((await execIn(long.container, script, { tty: true, env: ["TERM=dumb"] })).stdout, "dumb\r\n");
  assert.equal((await execIn(long.container, script)).stdout, "\n");
  const made = await harness.start({ args: ["sleep", "1000"], process: { env: ["PATH=/bin", "TERM=vt100"] } });
  assert.equal((await execIn(made.container, script, { tty: true })).stdout, "vt100\r\n");
  await harness.remove(made);
});

test("closing a session hangs up its command", async () => {
  const session = await long.container.exec(
    { args: ["sh", "-c", "echo $$; sleep 1000"], env: [], cwd: "", user: "", tty: true, stdin: true, size: undefined },
    bound(),
  );
  // eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- only its type is an interface
  const [first] = (await once(session.stdout, "data")) as [Buffer];
  session.close();
  const pid = first.toString().trim();
  const signal = bound();
  while ((await execIn(long.container, ["sh", "-c", `test -d /proc/${pid} && echo there; true`])).stdout !== "") {
    signal.throwIfAborted();
  }
});

test("a signal can be sent to a command", async () => {
  const session = await long.container.exec(
    { args: ["sleep", "1000"], env: [], cwd: "", user: "", tty: false, stdin: false, size: undefined },
    bound(),
  );
  session.stdout.resume();
  session.stderr.resume();
  session.kill(9);
  assert.equal(await session.wait(), 137);
});

test("a container's exit ends its commands", async () => {
  const made = await harness.start({ args: ["sleep", "1000"] });
  const session = await made.container.exec(
    { args: ["sleep", "1000"], env: [], cwd: "", user: "", tty: false, stdin: false, size: undefined },
    bound(),
  );
  session.stdout.resume();
  session.stderr.resume();
  await made.container.kill(9, bound());
  assert.equal(await session.wait(), 137);
  await made.container.wait(bound());
  await assert.rejects(execIn(made.container, ["true"]), { code: "Unavailable" });
  await harness.remove(made);
});

test("a paused container stops running, rejects commands, and can be resumed", async () => {
  const made = await harness.start({ args: ["sh", "-c", "while :; do echo x; sleep 0.01; done"] });
  await made.container.pause(bound());
  await assert.rejects(execIn(made.container, ["true"]), /is paused/);
  // Output from before the pause is still on its way to the log.
  await execIn(long.container, ["sleep", "0.1"]);
  const { totalNs } = made.container.usage().cpu;
  const lines = (await logOf(made)).length;
  await execIn(long.container, ["sleep", "0.1"]);
  assert.equal((await logOf(made)).length, lines);
  assert.equal(made.container.usage().cpu.totalNs, totalNs);
  await made.container.unpause(bound());
  assert.equal((await execIn(made.container, ["echo", "on"])).stdout, "on\n");
  await harness.remove(made);
});

test("an attached client sees output from then on, and can write if stdin is open", async () => {
  const made = await harness.make({
    args: ["sh", "-c", "read a; echo got $a; echo bad >&2; cat > /dev/null; exit 9"],
    annotations: { [STDIN_ANNOTATION]: "true" },
  });
  const session = await made.container.attach({ stdin: true }, bound());
  const watching = await made.container.attach({ stdin: false }, bound());
  await assert.rejects(watching.write(Buffer.from("x")), /standard input is not open/);
  await made.container.start(bound());
  void session.write(Buffer.from("that\n"));
  session.endInput();
  const [stdout, stderr, code] = await Promise.all([collect(session.stdout), collect(session.stderr), session.wait()]);
  assert.deepEqual([stdout, stderr, code], ["got that\n", "bad\n", 9]);
  assert.equal(await collect(watching.stdout), "got that\n");
  assert.equal(await watching.wait(), 9);
  await harness.remove(made);
});

test("an attached client that does not read is disconnected, and the container keeps running", async () => {
  const made = await harness.make({
    args: ["sh", "-c", "head -c 6000000 /dev/zero | tr '\\0' 'x'; echo; echo done; exit 4"],
  });
  const session = await made.container.attach({ stdin: false }, bound());
  await made.container.start(bound());
  assert.equal((await made.container.wait(bound())).code, 4);
  session.stderr.resume();
  assert.ok((await collect(session.stdout)).length < 6_000_000);
  await assert.rejects(session.wait(), { code: "Unavailable" });
  assert.match(textOf(await logOf(made, { tail: 1 }), false), /^done\n$/);
  await harness.remove(made);
});

test("a container with a terminal has a console, and one stream of output", async () => {
  const made = await harness.make({
    args: ["sh", "-c", "stty size; test -t 2; echo $?; ls -l /dev/console | grep -c '^c'; echo err >&2"],
    process: { terminal: true, consoleSize: { width: 70, height: 20 } },
  });
  const session = await made.container.attach({ stdin: true }, bound());
  await made.container.start(bound());
  session.stderr.resume();
  const output = await collect(session.stdout);
  assert.equal(output, "20 70\r\n0\r\n1\r\nerr\r\n");
  assert.equal(await session.wait(), 0);
  await harness.remove(made);
});

test("without input, a container and a command read the container's own /dev/null", async () => {
  const script = "stat -L -c %d:%i /dev/null /proc/1/fd/0 /proc/self/fd/0; cat";
  const { code, stdout } = await execIn(long.container, ["sh", "-c", script]);
  const [own, ...inputs] = stdout.trim().split("\n");
  const host = statSync("/dev/null");
  assert.notEqual(own, `${host.dev}:${host.ino}`);
  assert.deepEqual([code, inputs], [0, [own, own]]);
});

test("a command gets empty input if the container has replaced its /dev/null", async () => {
  const { container } = await harness.start({ args: ["sleep", "1000"] });
  for (const replace of ["true", "echo text > /dev/null", "mkfifo /dev/null"]) {
    assert.equal((await execIn(container, ["sh", "-c", `rm -f /dev/null && ${replace}`])).code, 0);
    assert.deepEqual(await execIn(container, ["cat"]), { code: 0, stdout: "", stderr: "" });
  }
});
