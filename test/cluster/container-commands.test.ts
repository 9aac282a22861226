// The container commands of the CLI against a real daemon: streams, terminals, signals, exit codes and files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "verbs", workers: 0 });
const env = {
  PATH: `${BIN_DIR}:${process.env["PATH"] ?? ""}`,
  DEMO: "tsswarm/demo:1",
  DOCKER_HOST: "unix:///dev/null",
};

/** Runs a script that must succeed, and returns its output lines. */
async function typed(script: string): Promise<readonly string[]> {
  const ran = await lab.on("m1", ["bash", "-ec", `cd ${lab.scratch}\n${script}`], { env });
  assert.equal(ran.code, 0, ran.stdout + ran.stderr);
  return ran.stdout.trimEnd().split(/\r?\n/);
}

test("run exits with the program's status, or with 125, 126 or 127 when it could not run", async () => {
  const said = await typed(`
    tsswarm run --rm $DEMO sh -c 'echo out; echo err >&2; exit 7' || echo $?
    tsswarm run --rm --pull never absent || echo $?
    tsswarm run --rm $DEMO /etc || echo $?
    tsswarm run --rm $DEMO nope || echo $?
    tsswarm run --rm --init $DEMO sh -c 'kill -9 $$' || echo $?
    tsswarm ps -aq`);
  assert.deepEqual(said, ["out", "7", "125", "126", "127", "137"]);
});

test("passes input and output through intact, also with a slow reader or unread input", async () => {
  const said = await typed(`
    head -c 20000000 /dev/zero | tsswarm run --rm -i $DEMO cat | (sleep 1; wc -c)
    yes | tsswarm run --rm -i $DEMO head -n 1`);
  assert.deepEqual(said, ["20000000", "y"]);
});

test("forwards signals from the CLI to the container", async () => {
  const said = await typed(`
    mkfifo ready
    tsswarm run --rm $DEMO sh -c 'trap "exit 9" TERM; echo; sleep 100 & wait' > ready &
    read < ready; kill $!; wait $! || echo $?`);
  assert.deepEqual(said, ["9"]);
});

test("an interrupt between create and start leaves no container", async () => {
  const said = await typed(`
    tsswarm run --rm --init --cidfile early $DEMO sleep 2 &
    while [ ! -e early ] && kill -0 $!; do :; done
    kill $!; wait $! || true
    tsswarm run --rm --init --cidfile made $DEMO sleep 2 &
    while [ ! -s made ] && kill -0 $!; do :; done
    kill $!; wait $! || true
    tsswarm ps -aq`);
  assert.deepEqual(said, [""]);
});

test("a terminal has the client's size, and ctrl-p ctrl-q leaves the container running", async () => {
  const said = await typed(`
    touch screen
    (for _ in $(seq 300); do grep -q 111 screen && break; sleep 0.1; done; printf '\\020\\021') |
      script -qec 'stty rows 33 cols 111; tsswarm run -it --name tty $DEMO sh -c "stty size; sleep 100"' /dev/null > screen
    head -n 1 screen
    tsswarm inspect -f '{{.State.Status}}' tty
    tsswarm rm -f tty`);
  assert.deepEqual(said, ["33 111", "running", "tty"]);
});

test("files are copied in and out, survive a stop, and can be committed to an image", async () => {
  const said = await typed(`
    mkdir in; echo hello > in/a
    tsswarm create --name box --cidfile id $DEMO sh -c 'cat /in/a >> /in/b' > /dev/null
    tsswarm cp in box:/
    tsswarm start -a box; tsswarm start -a $(cat id)
    tsswarm cp box:/in out; cat out/b
    tsswarm cp box:/ root; cat root/in/a
    tsswarm diff box
    tsswarm export box | tar -xO in/a
    tsswarm commit -c 'CMD ["cat", "/in/a"]' box kept:1 > /dev/null
    tsswarm run --rm kept:1`);
  assert.deepEqual(said, ["hello", "hello", "hello", "A /in", "A /in/a", "A /in/b", "hello", "hello"]);
});

test("inspects, updates and stops a running container", async () => {
  const said = await typed(`
    tsswarm run -d --name a -p 127.0.0.1:8080:80 $DEMO sh -c 'echo up; exec sleep 100' > /dev/null
    tsswarm rename a web; tsswarm port web; tsswarm update -m 64m --memory-swap 64m web
    tsswarm stats --no-stream --format '{{.MemUsage}}' | cut -d' ' -f3
    tsswarm top web | grep -o 'sleep 100'
    echo in | tsswarm exec -i web sh -c 'cat; exit 3' || echo $?
    tsswarm stop -t 0 web; tsswarm wait web; tsswarm logs web
    tsswarm events --since 1h --until 0s -f container=web -f event=die --format '{{.Actor.Attributes.exitCode}}'`);
  assert.deepEqual(said, [
    "80/tcp -> 127.0.0.1:8080",
    "web",
    "64MiB",
    "sleep 100",
    "in",
    "3",
    "web",
    "137",
    "up",
    "137",
  ]);
});

test("rejects more CPUs than the host has, and a detached command that does not exist", async () => {
  const said = await typed(`
    tsswarm run -d --name idle --log-opt max-size=10k $DEMO > /dev/null
    tsswarm create --cpus 9999 $DEMO 2>&1 | grep -o 'range of CPUs'
    tsswarm update --cpus 9999 idle 2>&1 | grep -o 'range of CPUs'
    tsswarm exec -d idle nope || echo $?`);
  assert.deepEqual(said, ["range of CPUs", "range of CPUs", "1"]);
});

test("imports an image from a URL, and nothing from a missing page", async () => {
  const said = await typed(`
    mkdir www; tsswarm export $(tsswarm create $DEMO) > www/root.tar
    tsswarm run -d -p 127.0.0.1:8081:80 -v $PWD/www:/www $DEMO busybox httpd -f -h /www > /dev/null
    for _ in $(seq 100); do (: < /dev/tcp/127.0.0.1/8081) && break; sleep 0.1; done
    tsswarm import -c 'CMD echo fetched' http://127.0.0.1:8081/root.tar fetched:1 | cut -d: -f1
    tsswarm run --rm fetched:1
    tsswarm import http://127.0.0.1:8081/absent.tar 2>&1 | grep -o 'failed to download.*'`);
  assert.deepEqual(said, [
    "sha256",
    "fetched",
    "failed to download http://127.0.0.1:8081/absent.tar: invalid response status 404",
  ]);
});
