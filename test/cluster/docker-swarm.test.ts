// Services, images and registry credentials through the Docker API on a real node. Covers behavior that the replay
// tests miss because they only compare response shapes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { labUp } from "../../deploy/lab/up-down.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { bound } from "./support/timeouts.ts";
import { DEMO } from "./support/network-probes.ts";
import { startLabRegistry } from "./support/lab-registry.ts";
import { openTestLab } from "./support/test-lab.ts";

interface Service {
  readonly Version: { readonly Index: number };
  readonly Spec: object;
  readonly UpdateStatus?: { readonly State: string };
  readonly JobStatus?: { readonly JobIteration: { readonly Index: number } };
}

const lab = await openTestLab({ name: "dswarm", workers: 0, up: labUp });
const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
const service = (name: string): Promise<Service> => api.ok(`GET /services/${name}`);

async function update(name: string, change: object): Promise<void> {
  const { Spec, Version } = await service(name);
  await api.ok(`POST /services/${name}/update?version=${Version.Index}`, { ...Spec, ...change });
}

test("scaling a service created by the tsswarm CLI replaces no task, keeps its settings, and is not reported complete early", async () => {
  await lab.create("web", "--on-disconnect", "keep", "--update-monitor", "1ms", "--label", "tier=front", DEMO);
  await lab.untilRunning("web", 1);
  await lab.run("service", "update", "-d", "--force", "web");
  const before = await lab.until((view) =>
    (view.service("web")?.updateStatus?.completedAtMs ?? 0) > 0 ? view.service("web") : undefined,
  );
  assert.equal((await service("web")).UpdateStatus?.State, "completed");

  await update("web", { Mode: { Replicated: { Replicas: 2 } }, OnDisconnect: null });
  const after = await lab.control.getService({ ref: "web" }, { signal: bound() });
  assert.equal(after.specVersion, before.specVersion);
  assert.deepEqual(after.spec?.onDisconnect, before.spec.onDisconnect);
  assert.equal((await service("web")).UpdateStatus, undefined);

  const running = await lab.untilRunning("web", 2);
  const filters = filtersQuery({ service: ["web"], "_up-to-date": ["true"], label: ["tier=front"] });
  const listed = await api.ok<{ ID: string }[]>(`GET /tasks?${filters}`);
  assert.deepEqual(listed.map(({ ID }) => ID).sort(), running.map(({ id }) => id).sort());
  assert.match(
    await api.refusal("POST /services/web/update?version=1", (await service("web")).Spec),
    /^500 .*out of sequence/,
  );
});

test("tsswarm inspect shows effective values that Docker's API omits", async () => {
  const TaskTemplate = { ContainerSpec: { Image: DEMO, Args: ["sleep", "1000"] } };
  await api.ok("POST /services/create", { Name: "plain", TaskTemplate, EndpointSpec: { Ports: [{ TargetPort: 80 }] } });
  const [task] = await lab.untilRunning("plain", 1);
  const container = "{{.Init}} {{.Isolation}} {{.Privileges.NoNewPrivileges}}";
  const ofService = `{{with .Spec.TaskTemplate.ContainerSpec}}${container}{{end}}`;
  assert.equal(await lab.run("inspect", "-f", ofService, "plain"), "false default false\n");
  const ofTask = `{{with .Spec.ContainerSpec}}${container}{{end}} {{len (index .NetworksAttachments 0).Addresses}}`;
  assert.equal(await lab.run("inspect", "-f", ofTask, task?.id ?? ""), "false default false 2\n");
  await lab.run("service", "rm", "plain");
});

test("a job has an iteration as soon as it is created or updated", async () => {
  const TaskTemplate = { ContainerSpec: { Image: DEMO, Args: ["sleep", "1000"] } };
  await api.ok("POST /services/create", { Name: "job", Mode: { ReplicatedJob: {} }, TaskTemplate });
  assert.equal((await service("job")).JobStatus?.JobIteration.Index, 1);
  await update("job", { TaskTemplate: { ...TaskTemplate, ForceUpdate: 1 } });
  assert.equal((await service("job")).JobStatus?.JobIteration.Index, 2);
});

test("pins a loaded image even if the client does not, and resending the spec changes nothing", async () => {
  const LogDriver = { Name: "local", Options: { compress: "true" } };
  const spec = { Mode: { Replicated: { Replicas: 0 } }, TaskTemplate: { ContainerSpec: { Image: DEMO }, LogDriver } };
  for (const [Name, agent, digest] of [
    ["library", "dockerode", /^sha256:/],
    ["command", "Docker-Client/28.2.2 (linux)", /^$/],
  ] as const) {
    const { text } = await api.call("POST /services/create", { ...spec, Name }, { "User-Agent": agent });
    assert.match(text, /log option compress is ignored/);
    const made = await lab.control.getService({ ref: Name }, { signal: bound() });
    assert.match(made.spec?.task?.container?.imageDigest ?? "", digest);
    await update(Name, spec);
    assert.deepEqual((await lab.control.getService({ ref: Name }, { signal: bound() })).spec, made.spec);
  }
});

test("credentials go only to their registry, and to the managers with a service, and image events are emitted", async (t) => {
  const login = { username: "ann", password: "p:ä?>" };
  const registry = await startLabRegistry(lab, { kind: "basic", ...login });
  t.after(() => registry.close());
  const name = `${registry.host}/web:1`;
  const auth = (serveraddress: string): Record<string, string> => ({
    "X-Registry-Auth": Buffer.from(JSON.stringify({ ...login, serveraddress })).toString("base64url"),
  });
  const own = auth(`http://${registry.host}/v2/`);
  assert.match(await api.refusal("POST /auth", { ...login, password: "no", serveraddress: registry.host }), /^401/);
  await api.ok(`POST /images/create?fromSrc=-&repo=${name}`, Buffer.alloc(1_024));
  const digest = /"Digest":"(.*?)"/.exec((await api.call(`POST /images/${name}/push`, undefined, own)).text)?.[1];
  await api.ok(`DELETE /images/${name}`);
  assert.partialDeepStrictEqual(JSON.parse((await api.call(`GET /distribution/${name}/json`, undefined, own)).text), {
    Descriptor: { digest },
  });

  const pull = `POST /images/create?fromImage=${name}`;
  assert.equal((await api.call(pull, undefined, auth("other.example"))).status, 404);
  assert.match((await api.call(pull, undefined, own)).text, /Downloaded newer image/);
  const { text } = await api.call(
    `GET /events?since=1&until=${Date.now() / 1_000 + 0.1}&${filtersQuery({ type: ["image"] })}`,
  );
  assert.equal(
    text
      .match(/(?<="Action":")\w+/g)
      ?.filter((action) => action !== "untag")
      .join(" "),
    "load load import push delete pull",
  );

  await api.call(
    "POST /services/create",
    { TaskTemplate: { ContainerSpec: { Image: name } }, Mode: { Replicated: { Replicas: 0 } } },
    own,
  );
  const request = lab.control.listRegistryLogins({ filters: [] }, { signal: bound() });
  assert.deepEqual((await collectPages(request)).credentials, [], "they are the service's, not the cluster's");
  // The lookup of an update has only the stored credentials.
  const [id = ""] = (await lab.run("service", "ls", "--format", "{{.ID}} {{.Image}}"))
    .split("\n")
    .flatMap((line) => (line.includes(name) ? line.split(" ", 1) : []));
  assert.partialDeepStrictEqual(await lab.tsswarm("m1", ["service", "update", "-d", "--image", name, id]), {
    code: 0,
    stderr: "",
  });
});

test("fails at once to remove a network that an update may roll back to", async () => {
  for (const name of ["before", "after"]) await lab.run("network", "create", "-d", "overlay", name);
  await lab.create(
    "mover",
    "--network",
    "before",
    "--update-failure-action",
    "rollback",
    "--update-monitor",
    "20s",
    DEMO,
  );
  await lab.untilRunning("mover", 1);
  await lab.run("service", "update", "-d", "--network-rm", "before", "--network-add", "after", "mover");
  assert.match(
    await api.refusal("DELETE /networks/before"),
    /in use by service mover \(until its update is complete\)/,
  );
  await lab.remove("mover");
});

test("rejects bad requests with an error message", async () => {
  const cases: readonly (readonly [string, unknown, RegExp])[] = [
    ["POST /services/create", {}, /^400 .*image/],
    ["POST /services/web/update", {}, /^400 version is missing/],
    ["GET /services/nosuch/logs?stdout=1", undefined, /^404/],
    [`GET /tasks?${filtersQuery({ colour: ["red"] })}`, undefined, /^400 invalid filter 'colour'/],
    ["POST /nodes/m1/update?version=1", { Availability: "active" }, /^400 invalid Role/],
    ["POST /swarm/update?version=1", { CAConfig: { ExternalCAs: [{}] } }, /^501 .*CA/],
    [`POST /images/prune?${filtersQuery({ dangling: ["maybe"] })}`, undefined, /^400 invalid filter 'dangling/],
    ["POST /images/load", Buffer.from("no archive"), /^400 .*invalid tar archive/],
    [`GET /images/${DEMO}/json?platform=linux/s390x`, undefined, /^404 .*not for linux\/s390x/],
    ["POST /volumes/create", { Name: "a/b" }, /^400 .*invalid characters/],
  ];
  for (const [target, body, expected] of cases) assert.match(await api.refusal(target, body), expected);
});
