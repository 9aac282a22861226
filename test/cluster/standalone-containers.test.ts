// Standalone containers survive daemon restarts, power loss and leaving the cluster. Task containers are listed
// alongside them.

import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { ApiClient, demultiplex, filtersQuery } from "../support/servers/api-client.ts";
import { eventually } from "./support/timeouts.ts";
import { DEMO } from "./support/network-probes.ts";
import { leftovers } from "./support/leftovers.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "own", workers: 0 });
const { socket, stateDir } = labNodePaths(lab.lab.name, "m1");
const api = new ApiClient(socket);
const IDLE = "exec sleep 600";

interface State {
  readonly Status: string;
  readonly Pid: number;
  readonly ExitCode: number;
  readonly Health?: { readonly Status: string };
}

async function run(name: string, script: string, HostConfig: object = {}): Promise<string> {
  const { Id } = await api.ok<{ Id: string }>(`POST /containers/create?name=${name}`, {
    Image: DEMO,
    Cmd: ["sh", "-c", script],
    HostConfig,
  });
  await api.ok(`POST /containers/${name}/start`);
  return Id;
}

async function stateOf(name: string): Promise<State> {
  return (await api.ok<{ State: State }>(`GET /containers/${name}/json`)).State;
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  await eventually(
    async () => ((await condition()) ? true : undefined),
    () => String(condition),
  );
}

async function logOf(name: string): Promise<string> {
  return demultiplex((await api.call(`GET /containers/${name}/logs?stdout=1`)).bytes).stdout;
}

async function isServed(): Promise<boolean> {
  return (await lab.http("m1", `http://${lab.address("m1")}:8080/`)) !== undefined;
}

test("a task's container has Docker's name and labels, and killing it ends the task", async () => {
  await lab.create("job", "--restart-delay", "0s", "--stop-grace-period", "0s", DEMO, "sh", "-c", `echo up; ${IDLE}`);
  const [task] = await lab.untilRunning("job", 1);
  const name = `job.1.${task?.id}`;
  const listed = await api.ok(`GET /containers/json?${filtersQuery({ label: ["com.docker.swarm.service.name=job"] })}`);
  assert.partialDeepStrictEqual(listed, [{ Names: [`/${name}`], State: "running" }]);
  await until(async () => (await logOf(name)) === "up\n");
  assert.match(await api.refusal(`POST /containers/${name}/rename?name=mine`), /^409 .* belongs to a service task/);
  await api.ok(`POST /containers/${name}/kill`);
  assert.partialDeepStrictEqual(await stateOf(name), { Status: "exited", ExitCode: 137 });
  await lab.until((view) => view.wanted("job").find(({ id }) => id !== task?.id));
});

test("health checks are suspended while a container is paused, whether it is a task or standalone", async () => {
  const flags = ["--health-cmd", "true", "--health-interval", "100ms", "--health-retries", "2"];
  await lab.create("checked", ...flags, "--stop-grace-period", "0s", DEMO, "sh", "-c", IDLE);
  const [task] = await lab.untilRunning("checked", 1);
  const Healthcheck = { Test: ["CMD", "true"], Interval: 100_000_000, Retries: 2 };
  await api.ok("POST /containers/create?name=checked", { Image: DEMO, Cmd: ["sh", "-c", IDLE], Healthcheck });
  await api.ok("POST /containers/checked/start");
  await until(async () => (await stateOf("checked")).Health?.Status === "healthy");
  const names = ["checked", `checked.1.${task?.id}`];
  for (const name of names) await api.ok(`POST /containers/${name}/pause`);
  await sleep(1_500);
  for (const name of names) {
    assert.partialDeepStrictEqual(await stateOf(name), { Status: "paused", Health: { FailingStreak: 0 } });
  }
  await api.ok("DELETE /containers/checked?force=1");
  await api.ok("DELETE /services/checked");
});

test("after a kill, the daemon recovers running and paused containers and the exit status of the others", async () => {
  await lab.run("run", "-d", "--name", "web", "--restart", "unless-stopped", "-p", "8080:80", DEMO);
  const Binds = [`${lab.scratch}:/signs`];
  const untilSign = "until [ -e /signs/go ]; do usleep 50000; done; echo ran; exit 7";
  const ending = [
    await run("plain", untilSign, { Binds }),
    await run("passing", untilSign, { Binds, AutoRemove: true }),
    await run("retried", untilSign, { Binds, RestartPolicy: { Name: "on-failure", MaximumRetryCount: 1 } }),
  ];
  await run("paused", IDLE);
  await api.ok("POST /containers/paused/pause");
  const before = await stateOf("web");
  await lab.kill("m1");
  writeFileSync(`${lab.scratch}/go`, "");
  await until(() => ending.every((id) => existsSync(`${stateDir}/engine/${id}/exit.json`)));
  await lab.start("m1");
  assert.deepEqual(await stateOf("web"), before);
  assert.partialDeepStrictEqual(await stateOf("plain"), { Status: "exited", ExitCode: 7 });
  assert.match(await api.refusal("GET /containers/passing/json"), /^404/);
  await api.ok("POST /containers/paused/unpause");
  await until(async () => (await logOf("retried")) === "ran\nran\n");
  await until(isServed);
});

test("leaving the cluster, a failed join and a new cluster remove only task containers", async () => {
  const before = await stateOf("web");
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  await lab.run("swarm", "leave", "--force");
  assert.ok(await isServed());
  assert.deepEqual(await api.ok(`GET /containers/json?all=1&${filtersQuery({ name: ["job"] })}`), []);
  assert.notEqual((await lab.tsswarm("m1", ["swarm", "join", "--token", token, "127.0.0.1:9"])).code, 0);
  assert.ok(await isServed());
  await run("between", IDLE);
  await lab.run("swarm", "init", "--advertise-addr", lab.address("m1"));
  assert.ok(await isServed());
  assert.deepEqual(await stateOf("web"), before);
});

test("after a power loss, restart policies start the right containers with their files intact", async () => {
  await run("always", `echo x >> /runs; wc -l < /runs; ${IDLE}`, { RestartPolicy: { Name: "always" } });
  await run("stopped", IDLE, { RestartPolicy: { Name: "unless-stopped" } });
  await api.ok("POST /containers/stopped/stop?t=0");
  await until(async () => (await logOf("always")) === "1\n");
  await lab.powerOff("m1");
  await lab.start("m1");
  await until(async () => (await logOf("always")) === "1\n2\n");
  await until(isServed);
  assert.partialDeepStrictEqual(await stateOf("stopped"), { Status: "exited", ExitCode: 137 });
  assert.partialDeepStrictEqual(await stateOf("between"), { Status: "exited", ExitCode: 255 });
});

test("removed containers leave nothing", async () => {
  for (const { Id } of await api.ok<{ Id: string }[]>("GET /containers/json?all=1"))
    await api.ok(`DELETE /containers/${Id}?force=1`);
  await eventually(
    () => (leftovers(lab.lab).length === 0 ? true : undefined),
    () => leftovers(lab.lab).join("\n"),
  );
});

test("the bridge stays with the host, also for a daemon that started without containers", async () => {
  await lab.kill("m1");
  await lab.start("m1");
  await lab.run("swarm", "leave", "--force");
  assert.equal((await lab.on("m1", ["ip", "link", "show", "tsswarm0"])).code, 0);
});
