// Tests the container endpoints of the Docker API on a real daemon, calling them in the same order as the docker CLI.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { renameSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { json, text } from "node:stream/consumers";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { ApiClient, demultiplex, filtersQuery } from "../support/servers/api-client.ts";
import { RawConnection } from "../support/servers/raw-connection.ts";
import { eventually } from "./support/timeouts.ts";
import { openStandaloneNode } from "./support/standalone-node.ts";

const IMAGE = "tsswarm/demo:1";
const { api, lab } = await openStandaloneNode("api");

type Filters = Parameters<typeof filtersQuery>[0];

async function create(name: string, script: string, more: object = {}): Promise<void> {
  await api.ok(`POST /containers/create?name=${name}`, { Image: IMAGE, Cmd: ["sh", "-c", script], ...more });
}

function attach(name: string): Promise<RawConnection> {
  return RawConnection.upgrade(api.socketPath, `POST /containers/${name}/attach?stream=1&stdin=1&stdout=1&stderr=1`);
}

async function names(filters: Filters, more = "all=1"): Promise<string> {
  const found = await api.ok<{ Names: string[] }[]>(`GET /containers/json?${more}&${filtersQuery(filters)}`);
  return found.map(({ Names }) => Names.join().slice(1)).join(" ");
}

async function pastEvents(filters: Filters): Promise<string> {
  return (await api.call(`GET /events?since=0&until=${(Date.now() + 2) / 1_000}&${filtersQuery(filters)}`)).text;
}

test("run --rm -i echoes all input, reports the exit code and events, and leaves nothing behind", async () => {
  await create("once", "cat; echo end >&2; exit 3", {
    OpenStdin: true,
    StdinOnce: true,
    HostConfig: { AutoRemove: true },
  });
  const input = "0123456789".repeat(300_000);
  const attached = await attach("once");
  attached.socket.end(input);
  const waiting = await api.open("POST /containers/once/wait?condition=removed");
  await api.ok("POST /containers/once/start");
  const { stdout, stderr } = demultiplex(await attached.body());
  assert.deepEqual([stdout === input, stderr, await json(waiting)], [true, "end\n", { StatusCode: 3 }]);
  assert.equal(await api.refusal("GET /containers/once/json"), "404 No such container: once");
  const actions = (await pastEvents({ container: ["once"] })).match(/(?<="Action":")\w+/g);
  assert.deepEqual(actions, ["create", "attach", "start", "die", "destroy"]);
});

test("a terminal has the requested size, and ctrl-p ctrl-q leaves the container running", async () => {
  const terminal = { Tty: true, OpenStdin: true, StdinOnce: true, HostConfig: { ConsoleSize: [31, 91] } };
  await create("term", "while read line; do stty size; done", terminal);
  await api.ok("POST /containers/term/start");
  const first = await attach("term");
  first.socket.write("\r");
  await first.until(/31 91/);
  first.socket.write("\x10\x11");
  await first.ended;
  await api.ok("POST /containers/term/resize?h=40&w=100");
  const second = await attach("term");
  second.socket.write("\r");
  await second.until(/40 100/);
  assert.match(await api.refusal("DELETE /containers/term"), /^409 .*running/);
  await api.ok("DELETE /containers/term?force=1");
  await second.ended;
});

test("logs follow until exit, and exec carries stdin, both output streams and the exit code", async () => {
  const detailed = { Labels: { a: "b c" }, HostConfig: { LogConfig: { Config: { labels: "a" } } } };
  await create("talk", "echo one; until [ -s /said ]; do sleep 0.05; done; cat /said", detailed);
  await api.ok("POST /containers/talk/start");
  assert.equal((await api.call("POST /containers/talk/start")).status, 304);
  const following = text(await api.open("GET /containers/talk/logs?stdout=1&follow=1&tail=-1"));
  const exec = async (script: string): Promise<string> => {
    const config = {
      Cmd: ["sh", "-c", script],
      Env: ["A=b"],
      AttachStdin: true,
      AttachStdout: true,
      AttachStderr: true,
    };
    return (await api.ok<{ Id: string }>("POST /containers/talk/exec", config)).Id;
  };
  const id = await exec("cat; echo $A >&2; exit 7");
  const started = await RawConnection.upgrade(api.socketPath, `POST /exec/${id}/start`, {});
  started.socket.end("in");
  assert.deepEqual(demultiplex(await started.body()), { stdout: "in", stderr: "b\n" });
  assert.partialDeepStrictEqual(await api.ok(`GET /exec/${id}/json`), { Running: false, ExitCode: 7 });
  await api.ok(`POST /exec/${await exec("sleep 0.1; echo two > /said")}/start`, { Detach: true });
  assert.match(await following, /one\n[^]*two\n$/);
  const last = await api.call("GET /containers/talk/logs?stdout=1&tail=1&timestamps=1&details=1");
  assert.match(demultiplex(last.bytes).stdout, /^\S+\.\d{9}Z a=b\+c two\n$/);
  await api.ok("DELETE /containers/talk?force=1");
});

test("bad requests get Docker's status and message", async () => {
  await create("idle", "sleep 600", { HostConfig: { AutoRemove: true } });
  await api.ok("POST /containers/idle/start");
  const creating = (more: object) => ["POST /containers/create", { Image: IMAGE, ...more }] as const;
  const execAs = (User: string) => ["POST /containers/idle/exec", { Cmd: ["true"], User }] as const;
  const requests: readonly (readonly [string, object | undefined, string])[] = [
    [...creating({ HostConfig: { VolumesFrom: ["absent"] } }), "400 No such container: absent"],
    [...creating({ HostConfig: { PidMode: "container:absent" } }), "400 No such container: absent"],
    [
      ...creating({ HostConfig: { Links: ["absent"] } }),
      "400 could not get container for absent: No such container: absent",
    ],
    [
      ...creating({ HostConfig: { Annotations: { "": "x" } } }),
      "400 invalid Annotations: the empty string is not permitted as an annotation key",
    ],
    [...creating({ Image: "absent:1" }), "404 No such image: absent:1"],
    [...creating({ Env: ["=x"] }), "400 invalid environment variable: =x"],
    [...creating({ Healthcheck: { Timeout: 5 } }), "400 Timeout in Healthcheck cannot be less than 1ms"],
    [...creating({ Healthcheck: { Retries: -1 } }), "400 Retries in Healthcheck cannot be negative"],
    [...execAs("absent"), "400 unable to find user absent: no matching entries in passwd file"],
    [...execAs("0:absent"), "400 unable to find group absent: no matching entries in group file"],
    ["POST /containers/idle/kill?signal=0", undefined, "400 invalid signal: 0"],
    ["POST /containers/idle/resize?w=80", undefined, '400 invalid resize height "": invalid syntax'],
    ["POST /containers/idle/resize?h=1&w=-1", undefined, '400 invalid resize width "-1": value out of range'],
    [
      "POST /containers/idle/update",
      { RestartPolicy: { Name: "always" } },
      "409 Restart policy cannot be updated because AutoRemove is enabled for the container",
    ],
    ["GET /networks/bridge?scope=global", undefined, "404 network bridge not found"],
  ];
  for (const [target, body, expected] of requests) assert.equal(await api.refusal(target, body), expected);
  await api.ok(...execAs("root"));
  await api.ok("DELETE /containers/idle?force=1");
});

test("a link is a further name of its target, and an exec of a stopped container cannot be resized", async () => {
  await create("db", "sleep 600");
  const { Id } = await api.ok<{ Id: string }>("GET /containers/db/json");
  await create("app", "true", { HostConfig: { Links: [`${Id}:store`] } });
  assert.partialDeepStrictEqual(await api.ok("GET /containers/app/store/json"), { Id });
  assert.equal(await api.refusal("GET /containers/app/other/json"), "404 No such container: app/other");
  assert.partialDeepStrictEqual(await api.ok("GET /containers/app/json"), {
    HostConfig: { Links: ["/db:/app/store"] },
  });
  assert.equal(await names({ name: ["db"] }), "app/store,/db");
  assert.equal(await lab.run("ps", "-a", "--format", "{{.Names}}"), "app\ndb\n");
  await api.ok("POST /containers/db/start");
  const exec = await api.ok<{ Id: string }>("POST /containers/db/exec", { Cmd: ["sleep", "600"], Tty: true });
  await api.ok(`POST /exec/${exec.Id}/start`, { Detach: true });
  await api.ok("POST /containers/db/kill");
  assert.match(await api.refusal(`POST /exec/${exec.Id}/resize?w=80&h=24`), /^409 .*is not running/);
  for (const name of ["app", "db"]) await api.ok(`DELETE /containers/${name}`);
});

test("a container reads back as it was sent, and the CLI prints its own form", async () => {
  const HostConfig = { CapAdd: [], Init: false, Runtime: "runc", CpuQuota: -1, CpuCount: 3 };
  await api.ok("POST /containers/create?name=sent", { Image: IMAGE, Entrypoint: [], Shell: ["sh"], HostConfig });
  assert.partialDeepStrictEqual(await api.ok("GET /containers/sent/json"), {
    Path: "/httpd",
    Config: { Entrypoint: [], Shell: ["sh"] },
    HostConfig: { ...HostConfig, Dns: null, PortBindings: null },
  });
  const format = "{{json .HostConfig.CapAdd}} {{json .HostConfig.Dns}} {{.HostConfig.Runtime}}";
  assert.equal(await lab.run("inspect", "-f", format, "sent"), "null [] tsswarm\n");
  await api.ok("DELETE /containers/sent");
  const half = await api.ok<{ Id: string }>("POST /containers/create", {
    Image: IMAGE,
    HostConfig: { MaskedPaths: [] },
  });
  assert.match(JSON.stringify(half), /MaskedPaths keeps its default paths/);
  await api.ok(`DELETE /containers/${half.Id}`);
});

test("lists are filtered and reflect each change, and prune keeps running and named objects", async () => {
  const HostConfig = { PortBindings: { "80/tcp": [{ HostPort: "8080" }] }, Binds: ["data:/data"] };
  const long = "a".repeat(60);
  await create("web", "exec /httpd", { Labels: { a: "1", b: "2" }, HostConfig });
  await create("job", "exit 5", { Labels: { a: "1" }, HostConfig: { NetworkMode: "none" } });
  await create(long, "true", { Image: "tsswarm/demo:2" });
  for (const target of ["web/start", "web/pause", "job/start", "job/wait"]) await api.ok(`POST /containers/${target}`);
  assert.match(
    await api.refusal(`GET /containers/json?${filtersQuery({ name: ["a{1000}".repeat(100)] })}`),
    /^400 .*too complex/,
  );
  assert.match(
    await api.refusal(`GET /containers/json?${filtersQuery({ size: ["1"] })}`),
    /^400 invalid filter 'size'/,
  );
  assert.deepEqual([await names({}, ""), await names({}, "limit=1")], ["web", long]);
  await api.ok(`POST /containers/${long}/rename?name=new`);
  for (const [filters, expected] of [
    [{ name: ["^/j.*$", "eb"] }, "job web"],
    [{ label: ["a=1", "b"] }, "web"],
    [{ status: ["created", "paused"] }, "new web"],
    [{ exited: ["0", "5"] }, "job"],
    [{ ancestor: ["tsswarm/demo:2", "absent"] }, "new"],
    [{ since: ["web"], before: ["new"] }, "job"],
    [{ publish: ["8000-9000"], expose: ["80"] }, "web"],
    [{ volume: ["data"] }, "web"],
    [{ network: ["none"], health: ["none"] }, "job"],
  ] as const)
    assert.equal(await names(filters), expected, JSON.stringify(filters));
  await api.ok(`POST /containers/prune?${filtersQuery({ "label!": ["a"] })}`);
  assert.equal(await names({}), "job web");
  await api.ok("POST /containers/prune");
  await api.ok("POST /containers/web/unpause");
  await api.ok("POST /containers/web/update", { Memory: 2 ** 26 });
  assert.partialDeepStrictEqual(await api.ok("GET /containers/web/json"), {
    HostConfig: { ...HostConfig, Memory: 2 ** 26 },
    NetworkSettings: { Ports: { "80/tcp": [{ HostIp: "0.0.0.0", HostPort: "8080" }] } },
  });
  assert.partialDeepStrictEqual(await api.ok("GET /system/df"), {
    Volumes: [{ Name: "data", UsageData: { RefCount: 1 } }],
  });
  assert.partialDeepStrictEqual(await api.ok("GET /info"), { Containers: 1, Swarm: { LocalNodeState: "inactive" } });
});

test("a manager lists swarm events and task containers, also in a second swarm", async () => {
  for (const name of ["first", "second"]) {
    const told = (form: RegExp) =>
      eventually(async () => form.exec(await pastEvents({ service: [name] })) ?? undefined);
    await lab.run("swarm", "init");
    assert.equal((await api.call("HEAD /_ping")).headers["swarm"], "active/manager");
    await lab.create(name, IMAGE);
    await told(/"create".*"scope":"swarm"/);
    await lab.untilRunning(name, 1);
    assert.match(await names({ "is-task": ["true"] }, ""), new RegExp(`^${name}\\.1\\.\\w+$`));
    await lab.run("service", "scale", "-d", `${name}=0`);
    await lab.remove(name);
    await told(/"replicas.new":"0","replicas.old":"1"[^]*"remove"/);
    await lab.run("swarm", "leave", "--force");
  }
});

test("an inherited socket still works in a container after the daemon is killed", async () => {
  await lab.kill("m1");
  await startTwiceWithSocket();
  await create("proxy", "exec /httpd", { HostConfig: { Binds: [`${api.socketPath}:/api.sock`] } });
  await api.ok("POST /containers/proxy/start");
  const { State } = await api.ok<{ State: { Pid: number } }>("GET /containers/proxy/json");
  await lab.kill("m1");
  const inside = new ApiClient(`/proc/${State.Pid}/root/api.sock`);
  assert.partialDeepStrictEqual(await inside.ok("GET /containers/proxy/json"), { State: { Pid: State.Pid } });
});

/** A shell stands in for systemd: it holds the socket and restarts the daemon when it exits. */
async function startTwiceWithSocket(): Promise<void> {
  const { cgroupParent, netns, pidFile, runDir, stateDir } = labNodePaths(lab.lab.name, "m1");
  rmSync(api.socketPath);
  const server = createServer().listen(api.socketPath);
  await once(server, "listening");
  const places = ["--state-dir", stateDir, "--run-dir", runDir, "--cgroup-parent", cgroupParent];
  const script = `for run in 1 2; do sh -c 'echo $$ > "$0"; LISTEN_FDS=1 LISTEN_PID=$$ exec "$@"' "$0" "$@"; done`;
  const words = [
    `--net=/run/netns/${netns}`,
    "sh",
    "-c",
    script,
    pidFile,
    `${BIN_DIR}/tsswarmd`,
    "-H",
    "fd://",
    ...places,
  ];
  const { fd } = (server as unknown as { _handle: { fd: number } })._handle;
  spawn("nsenter", words, { stdio: ["ignore", "ignore", "ignore", fd] }).unref();
  // Closing removes the path.
  renameSync(api.socketPath, `${api.socketPath}.kept`);
  server.close();
  renameSync(`${api.socketPath}.kept`, api.socketPath);
}
