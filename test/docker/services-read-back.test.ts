// Compares how dockerd and tsswarmd store and return generated services and their tasks. The nodes are drained, so no
// container starts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { mergeJson } from "../../deploy/docker/json/swarm/json-paths.ts";
import type { Json } from "../../deploy/docker/json/value.ts";
import { runProgram } from "../cluster/support/program.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { type ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { fc } from "../support/fast-check.ts";
import { assertSameAsDocker, openDaemons, withNames } from "./support/differential.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";
import { MISTAKES, REFERENCES, SPEC_PAIRS, type ServiceJson } from "./support/service-specs.ts";

interface Inspected {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: object;
  readonly PreviousSpec?: object;
  readonly Endpoint: { readonly Spec: object; readonly Ports?: object };
}

const daemons = await openDaemons("svc");
const namesById = new Map<ApiClient, ReadonlyMap<string, string>>();
for (const api of [daemons.docker, daemons.tsswarm]) namesById.set(api, await prepare(api));

/** Drains the node, and creates the objects that specs refer to. */
async function prepare(api: ApiClient): Promise<ReadonlyMap<string, string>> {
  for (const { ID, Spec, Version } of await api.ok<Inspected[]>("GET /nodes"))
    await api.ok(`POST /nodes/${ID}/update?version=${Version.Index}`, { ...Spec, Availability: "drain" });
  const names = new Map<string, string>();
  for (const [kind, list] of Object.entries(REFERENCES))
    for (const Name of list) {
      const body = kind === "networks" ? { Name, Driver: "overlay" } : { Name, Data: "YQ==" };
      const { ID, Id } = await api.ok<{ ID?: string; Id: string }>(`POST /${kind}/create`, body);
      names.set(ID ?? Id, `{${Name}}`);
    }
  return names;
}

const named = (api: ApiClient, json: unknown): unknown => withNames(json, namesById.get(api) ?? new Map());

function withIds(api: ApiClient, spec: object): unknown {
  return withNames(
    spec,
    new Map(
      namesById
        .get(api)
        ?.entries()
        .map(([id, name]) => [name, id]),
    ),
  );
}

const inspect = (api: ApiClient, name: string, query = ""): Promise<Inspected> =>
  api.ok(`GET /services/${name}${query}`);

/** Retries while the daemon's own writes to the service get in between. */
function update(api: ApiClient, name: string, spec: unknown): Promise<string> {
  return eventually(async () => {
    const { Version } = await inspect(api, name);
    const { status, text } = await api.call(`POST /services/${name}/update?version=${Version.Index}`, spec);
    if (text.includes("out of sequence")) return undefined;
    return status === 200 ? "200" : `${status} ${text}`;
  });
}

/** Creates the service, and removes it after `observe`. */
async function withService(api: ApiClient, spec: object, observe: (id: string) => Promise<unknown>): Promise<unknown> {
  const { status, text } = await api.call("POST /services/create", withIds(api, spec));
  if (status !== 201) return `${status} ${text}`;
  const { ID } = JSON.parse(text) as Inspected;
  const observed = await observe(ID);
  await api.ok(`DELETE /services/${ID}`);
  return named(api, observed);
}

function targetsOf({ TaskTemplate }: ServiceJson): readonly string[] {
  return ((TaskTemplate["Networks"] ?? []) as readonly { readonly Target: string }[]).map(({ Target }) => Target);
}

function keepsNetworkOrder([first, second]: readonly [ServiceJson, ServiceJson]): boolean {
  const after = targetsOf(second);
  return targetsOf(first)
    .filter((target) => after.includes(target))
    .every((target, index) => after[index] === target);
}

/** dockerd 28.5 can crash if a service is removed while it deletes the tasks that an update has replaced. */
function withoutTasks(spec: ServiceJson): ServiceJson {
  const [mode = "Replicated"] = Object.keys(spec["Mode"] ?? {});
  const settings = { Replicated: { Replicas: 0 }, ReplicatedJob: { TotalCompletions: 0 } }[mode] ?? {};
  return { ...spec, Mode: { [mode]: settings } };
}

const EXPECTED = {
  "dockerd accepts this option and drops it, while it takes effect here": [/\.CreateMountpoint: true, not absent$/],
};

test("a service reads back as from dockerd, alone, in the list and with defaults", async () => {
  await assertSameAsDocker(daemons, {
    inputs: SPEC_PAIRS.map(([spec]) => spec),
    runs: 150,
    expected: EXPECTED,
    observe: (api, spec, Name) =>
      withService(api, { ...spec, Name }, async (id) => ({
        Spec: (await inspect(api, id)).Spec,
        withDefaults: (await inspect(api, id, "?insertDefaults=true")).Spec,
        listed: (await api.ok<Inspected[]>("GET /services")).map(({ Spec }) => Spec),
      })),
  });
});

test("an updated service and its previous spec read back as from dockerd", async () => {
  await assertSameAsDocker(daemons, {
    // Networks that remain keep their order in an update, because it determines the names of their interfaces.
    inputs: SPEC_PAIRS.filter(keepsNetworkOrder).map((pair) => pair.map(withoutTasks)),
    runs: 100,
    expected: {
      ...EXPECTED,
      "a name that cannot be looked up keeps its digest, so that nodes can still get the image": [
        /^\.Spec\S+\.Image: "web:\w+@sha256:\w+", not "(docker.io\/library\/)?web(:1)?"$/,
      ],
      "an update without platforms keeps them, because Docker's clients use the field for those of the image": [
        /^\.Spec\S+\.Platforms: \[.*\], not absent$/,
        /^\.Spec\S+\.Placement: \{"Platforms":\[[^\]]*\]\}, not absent$/,
      ],
    },
    observe: (api, [first, second], Name) =>
      withService(api, { ...first, Name }, async (id) => {
        const updated = await update(api, id, withIds(api, { ...second, Name }));
        if (updated !== "200") return updated;
        const { PreviousSpec, Spec } = await inspect(api, id);
        return { Spec, PreviousSpec };
      }),
  });
});

test("an inspected service can be sent to update and create again", async () => {
  await assertSameAsDocker(daemons, {
    inputs: SPEC_PAIRS.map(([spec]) => withoutTasks(spec)),
    runs: 50,
    expected: EXPECTED,
    observe: async (api, spec, Name) => {
      let inspected = {};
      const original = await withService(api, { ...spec, Name }, async (id) => {
        inspected = (await inspect(api, id)).Spec;
        return { updated: await update(api, id, inspected), Spec: (await inspect(api, id)).Spec };
      });
      const copy = await withService(api, inspected, async (id) => ({ Spec: (await inspect(api, id)).Spec }));
      return { original, copy };
    },
  });
});

test("a task and its service's endpoint read back as from dockerd", async () => {
  const replicated = ([spec]: readonly [ServiceJson, ServiceJson]) => ({ ...spec, Mode: { Replicated: {} } });
  await assertSameAsDocker(daemons, {
    inputs: SPEC_PAIRS.map(replicated),
    runs: 50,
    expected: EXPECTED,
    observe: (api, spec, Name) =>
      withService(api, { ...spec, Name }, async (id) => {
        const task = await eventually(async () => {
          type Task = { Spec: object; Status: { State: string }; NetworksAttachments?: { Addresses?: string[] }[] };
          const tasks = await api.ok<Task[]>(`GET /tasks?${filtersQuery({ service: [id] })}`);
          return tasks.find(({ Status }) => Status.State === "pending");
        });
        return {
          keys: Object.keys(task).sort(),
          Spec: task.Spec,
          addressCounts: task.NetworksAttachments?.map(({ Addresses }) => Addresses?.length),
          endpoint: (await inspect(api, id)).Endpoint.Spec,
        };
      }),
  });
});

test("an invalid service gets dockerd's status", async () => {
  await assertSameAsDocker(daemons, {
    inputs: fc.constant(MISTAKES),
    runs: 1,
    expected: {
      "dockerd reports these client errors as its own": [/Constraints.*: 400, not 500$/, /absent.*: 404, not 500$/],
    },
    observe: async (api, mistakes, name) => {
      const statuses: Record<string, number> = {};
      for (const [index, mistake] of mistakes.entries()) {
        const valid = { Name: `${name}-${index}`, TaskTemplate: { ContainerSpec: { Image: "web:1" } } };
        const { status } = await api.call("POST /services/create", mergeJson(valid, mistake as Json));
        statuses[JSON.stringify(mistake)] = status;
      }
      return statuses;
    },
  });
});

test("the Docker CLI's commands leave the same spec as with dockerd, and set an order only on request", async () => {
  const docker = async (api: ApiClient, command: string): Promise<string> => {
    const { code, stderr, stdout } = await runProgram([
      DOCKER_CLI,
      "-H",
      `unix://${api.socketPath}`,
      "service",
      ...command.split(" "),
    ]);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const steps = [
    ["create -d --no-resolve-image -p 80:80 --network front --secret key --name cli web:1", "start-first"],
    ["scale -d cli=2", "start-first"],
    ["update -d --update-delay 1s --env-add A=1 cli", "start-first"],
    ["update -d --update-order stop-first cli", "stop-first"],
  ] as const;
  for (const [command, DrainOrder] of steps) {
    await assertSameAsDocker(daemons, {
      inputs: fc.constant(command),
      runs: 1,
      observe: async (api) => {
        await docker(api, command);
        // The next command would fail if the daemon wrote the service after that command has read it.
        await eventually(async () => (await inspect(api, "cli")).Endpoint.Ports);
        return named(api, {
          Spec: (await inspect(api, "cli")).Spec,
          printed: (JSON.parse(await docker(api, "inspect cli")) as Inspected[])[0]?.Spec,
        });
      },
    });
    assert.partialDeepStrictEqual(await inspect(daemons.tsswarm, "cli"), { InForce: { DrainOrder } });
  }
});
