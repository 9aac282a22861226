// A deployer uses port-forward and cp from a remote context, with a task on a worker behind NAT.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openLaptop } from "./support/laptop.ts";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";

const lab = await openTestLab({ name: "fwd", topology: "sites", managers: 3, workers: 1 });
const SERVERS = `for at in 127.0.0.1:81 [::1]:82 $(hostname -i | cut -d' ' -f1):83; do busybox httpd -p $at -h /etc; done
  nc -ll -p 84 -e sha256sum & exec /httpd`;
const FLAGS = [
  "--label=com.docker.stack.namespace=shop",
  "--constraint=node.role==worker",
  "--stop-grace-period=100ms",
  "--userns=private",
];
await lab.create("shop_web", ...FLAGS, "--hostname={{.Task.ID}}", "tsswarm/demo:1", "sh", "-c", SERVERS);
const dev = await openLaptop(lab, "m3", "dev", "--role=deployer", "--stack=shop");
const taskId = async (): Promise<string> => `${(await lab.untilRunning("shop_web", 1))[0]?.id}\n`;
await taskId();
const forward = dev.start("tsswarm port-forward shop_web 8080:80 81 82 83 84 85");
after(() => forward.child.kill());
await dev.ok("mkdir in; head -c 5000000 /dev/urandom > in/data; ln -s data in/link");

test("port-forward reaches every address of the task, half-closes, and reports a closed port", async () => {
  await forward.until(/Forwarding 127.0.0.1:85 to port 85 of shop_web/);
  assert.equal(await dev.ok("curl -sS '127.0.0.1:[81-83]/hostname'"), (await taskId()).repeat(3));
  assert.equal(await dev.ok("busybox nc 127.0.0.1 84 < in/data"), await dev.ok("sha256sum < in/data"));
  assert.match((await dev.run("curl -sS 127.0.0.1:85")).stderr, /reset by peer/);
  await forward.until(/nothing in the task listens on port 85/);
});

test("root forwards to a named task through a follower's socket", async (t) => {
  const root = dev.start(`tsswarm -H unix://${labNodePaths(lab.lab.name, "m2").socket} port-forward shop_web.1 0:84`);
  t.after(() => root.child.kill());
  const [, port] = await root.until(/Forwarding 127.0.0.1:(\d+) /);
  assert.equal(await dev.ok(`busybox nc 127.0.0.1 ${port} < in/data`), await dev.ok("sha256sum < in/data"));
});

test("200 connections are open at once, and exec and logs still work", async (t) => {
  const held = dev.start(`bash -ec 'for fd in {20..219}; do eval "exec $fd<>/dev/tcp/127.0.0.1/8080"; done; read
    for fd in {20..219}; do printf "GET /health HTTP/1.0\\r\\n\\r\\n" >&$fd; done
    for fd in {20..219}; do read -u $fd line; echo $line; done | grep -c 200'`);
  t.after(() => held.child.kill());
  const count = "tsswarm exec shop_web.1 netstat -tn | awk '$5 ~ /:80$/ && /ESTABLISHED/' | wc -l";
  await eventually(
    async () => (await dev.ok(count)) === "200\n" || undefined,
    () => "200 connections",
    { boundMs: 20_000 },
  );
  await dev.ok("tsswarm service logs shop_web");
  held.child.stdin.end("\n");
  await held.until(/^200$/m);
});

test("cp copies directories and archives in both directions", async () => {
  await dev.ok(`tsswarm cp in shop_web.1:/tmp/a; tsswarm cp shop_web.1:/tmp/a - | tsswarm cp - shop_web.1:/var
    tsswarm cp shop_web.1:/var/a out; diff -r --no-dereference in out`);
  assert.equal((await lab.tsswarm("m2", ["cp", "-L", "shop_web.1:/var/a/link", `${lab.scratch}/copy`])).stderr, "");
  await dev.ok("cmp copy in/data");
  assert.match((await dev.run("tsswarm cp shop_web.1:/none .")).stderr, /Could not find the file \/none/);
  assert.match((await lab.tsswarm("m2", ["cp", "none:/x", "-"])).stderr, /No such container: none/);
});

test("a deployer uses short names through a context", async () => {
  await dev.ok(
    "tsswarm exec -p shop web test -d /tmp/a; tsswarm cp -p shop web:/etc/hostname name; tsswarm logs -p shop",
  );
});

test("a reader that closes its pipe early does not fail a script", async () => {
  await dev.ok("tsswarm cp shop_web.1:/tmp/a - | head -c 1; tsswarm service ls | true");
});

test("viewers are denied, and both commands are audited", async () => {
  const viewer = await openLaptop(lab, "m3", "eve", "--role=viewer");
  for (const command of ["port-forward shop_web 0:80", "cp shop_web.1:/etc/hostname -"]) {
    const { code, stderr, stdout } = await viewer.run(`tsswarm ${command}`);
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /may not run `(port-forward|cp)`/);
  }
  const audit = await lab.run("audit");
  for (const entry of [
    /port-forward .*task shop_web.1 +80, 81/,
    /cp .*task shop_web.1 +to \/tmp/,
    /cp .* from \/var\/a/,
  ])
    assert.match(audit, entry);
});

const archive = (): Buffer => readFileSync(`${lab.scratch}/in.tar`);

/** Resolves when most of the archive has been read. */
async function startUpload(): Promise<ReturnType<typeof dev.start>> {
  await dev.ok("tar cf in.tar in");
  const upload = dev.start("tsswarm cp - shop_web.1:/root");
  await new Promise((resolve) => upload.child.stdin.on("error", resolve).write(archive().subarray(0, 4e6), resolve));
  return upload;
}

test("Ctrl-C fails a copy", async () => {
  const upload = await startUpload();
  upload.child.kill("SIGINT");
  assert.equal(await upload.exited, 130);
});

test("new connections follow a replaced task, and a copy into the old one fails", async () => {
  const [old, upload] = [await taskId(), await startUpload()];
  await lab.run("service", "update", "-d", "--force", "shop_web");
  const answer = await eventually(async () => {
    const { stdout } = await dev.run("curl -sS 127.0.0.1:81/hostname");
    return ["", old].includes(stdout) ? undefined : stdout;
  });
  assert.equal(answer, await taskId());
  upload.child.stdin.end(archive().subarray(4e6));
  assert.equal(await upload.exited, 1);
});

test("the leader's death resets connections and fails copies, and new ones use another manager", async () => {
  const open = dev.start("curl -sS '127.0.0.1:8080/sleep?ms=30000'");
  const [id, upload] = [await taskId(), await startUpload()];
  await lab.kill("m1");
  lab.entryNode = "m2";
  await open.until(/reset by peer/);
  assert.equal(await dev.ok("curl -sS 127.0.0.1:81/hostname"), id);
  assert.equal(await upload.exited, 1);
  assert.doesNotMatch(await dev.ok("tsswarm cp shop_web.1:/root - | tar t"), /data|tsswarm/);
});

test("removing the service ends the command", async () => {
  await lab.run("service", "rm", "shop_web");
  await forward.until(/service shop_web was removed/);
  assert.equal(await forward.exited, 1);
});
