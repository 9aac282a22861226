// Non-root programs own their standard streams and terminals, can open them by path, and get the same groups as in
// Docker.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { Harness, type Made, bound, collect, execIn } from "./support/harness.ts";

const harness = new Harness();
let long: Made;

before(async () => {
  const user = { uid: 0, gid: 0, username: "1234:5678", additionalGids: [44] };
  long = await harness.start({ args: ["sleep", "1000"], process: { user } });
});
after(() => harness.close());

/** Opens each stream by each of its paths. */
const BY_NAME = [
  "for out in /dev/stdout /dev/fd/1 /proc/self/fd/1; do echo $out > $out; done",
  "for err in /dev/stderr /dev/fd/2 /proc/self/fd/2; do echo $err > $err; done",
].join("; ");
const OUT = "/dev/stdout\n/dev/fd/1\n/proc/self/fd/1\n";
const ERR = "/dev/stderr\n/dev/fd/2\n/proc/self/fd/2\n";

test("a program of any user opens its standard streams by path", async () => {
  for (const username of ["1234", "bob", ""]) {
    const user = { uid: 0, gid: 0, username };
    const { exit, stdout, stderr } = await harness.run({ args: ["sh", "-c", BY_NAME], process: { user } });
    assert.deepEqual([exit.code, stdout, stderr], [0, OUT, ERR], username);
  }
});

test("an exec opens its standard streams by path, including stdin", async () => {
  for (const user of ["", "bob", "0"]) {
    const script = `${BY_NAME}; cat /dev/stdin`;
    const result = await execIn(long.container, ["sh", "-c", script], { user, input: "from input\n" });
    assert.deepEqual(result, { code: 0, stdout: `${OUT}from input\n`, stderr: ERR }, user);
  }
});

test("the host's null device stays owned by root when used as stdin", async () => {
  const { stdout } = await execIn(long.container, ["sh", "-c", "stat -Lc '%u %a' /proc/self/fd/0"]);
  assert.equal(stdout, "0 666\n");
});

test("the terminal of a container and of an exec belongs to the user", async () => {
  const script = "stat -Lc '%u %g' /proc/self/fd/0; echo by name > /dev/tty; echo again > $(readlink /proc/self/fd/0)";
  const made = await harness.make({
    args: ["sh", "-c", `${script}; stat -c %u /dev/console`],
    process: { terminal: true, user: { uid: 0, gid: 0, username: "1234" } },
  });
  const session = await made.container.attach({ stdin: true }, bound());
  await made.container.start(bound());
  session.stderr.resume();
  assert.equal(await collect(session.stdout), "1234 5\r\nby name\r\nagain\r\n1234\r\n");
  assert.equal(await session.wait(), 0);
  await harness.remove(made);
  const { stdout } = await execIn(long.container, ["sh", "-c", script], { tty: true, user: "bob" });
  assert.equal(stdout, "1000 5\r\nby name\r\nagain\r\n");
});

test("supplementary groups include the primary group, and the service's groups for every user", async () => {
  const groups = ["grep", "Groups", "/proc/self/status"];
  const of = async (user: string): Promise<string> => {
    const { stdout } = await execIn(long.container, groups, { user });
    return stdout.trim().replace(/\s+/g, " ");
  };
  // The service's --group is 44.
  assert.equal(await of(""), "Groups: 44 5678");
  assert.equal(await of("bob"), "Groups: 44 1001 2000");
  assert.equal(await of("7:8"), "Groups: 8 44");
  assert.equal(await of("root"), "Groups: 0 44");
  const { stdout } = await harness.run({ args: groups, process: { user: { uid: 0, gid: 0, username: "1234:5678" } } });
  assert.match(stdout, /^Groups:\s+5678\s*\n$/);
});

test("a numeric user is a UID, even if another user has that number as a name", async () => {
  const passwd = "1000:x:7:7::/seven:/bin/sh\nbob:x:1000:1001::/home/bob:/bin/sh\n";
  const { stdout } = await execIn(long.container, ["sh", "-c", `printf '${passwd}' > /etc/passwd; cat /etc/passwd`], {
    user: "0",
  });
  assert.equal(stdout, passwd);
  assert.equal(
    (await execIn(long.container, ["sh", "-c", "id -u; echo $HOME"], { user: "1000" })).stdout,
    "1000\n/home/bob\n",
  );
});
