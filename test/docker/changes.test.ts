// Compares what dockerd and tsswarmd return after updates and prunes, and for older API versions.

import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fc } from "../support/fast-check.ts";
import { type ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { type Comparison, assertSameAsDocker, openDaemons } from "./support/differential.ts";

const IMAGE = "tsswarm/demo:1";
const SLEEP = ["sleep", "600"];
const daemons = await openDaemons("change");

const SHOWS_NO_PIDS_LIMIT = { "no process limit differs from the default": [/\.PidsLimit: -1, not (null|0)$/] };

type Json = Readonly<Record<string, unknown>>;

/** The fields that these tests read. Each response has some of them. */
interface Answer {
  readonly Id: string;
  readonly ID: string;
  readonly Containers: number;
  readonly HostConfig: Json;
  readonly NetworkSettings: { readonly Networks: { readonly own: { readonly Aliases: unknown } } };
  readonly Status: { readonly State: string; readonly ContainerStatus?: { readonly ContainerID: string } };
  readonly Spec: { readonly TaskTemplate: { readonly Resources: unknown }; readonly CAConfig: unknown };
  readonly Version: { readonly Index: number };
  readonly ImagesDeleted: readonly { readonly Untagged?: string }[];
  readonly Swarm: { readonly NodeAddr: string };
  readonly RootRotationInProgress: boolean;
}

function compare(
  title: string,
  observe: (api: ApiClient) => Promise<unknown>,
  expected: Comparison<null>["expected"] = {},
): void {
  test(title, () => assertSameAsDocker(daemons, { inputs: fc.constant(null), runs: 1, observe, expected }));
}

async function create(api: ApiClient, HostConfig: object, version = ""): Promise<string> {
  const body = { Image: IMAGE, Cmd: SLEEP, HostConfig: { NetworkMode: "none", ...HostConfig } };
  return (await api.ok<Answer>(`POST ${version}/containers/create`, body)).Id;
}

async function hostConfig(api: ApiClient, id: string, keys: readonly string[]): Promise<Json> {
  const { HostConfig } = await api.ok<Answer>(`GET /containers/${id}/json`);
  return Object.fromEntries(keys.map((key) => [key, HostConfig[key]]));
}

/** The containers of a service's tasks, once the first one runs. */
async function containersOf(api: ApiClient, service: string): Promise<string[]> {
  for (let attempt = 0; attempt < 300; attempt++) {
    const tasks = await api.ok<Answer[]>(`GET /tasks?${filtersQuery({ service: [service] })}`);
    if (tasks[0]?.Status.State === "running")
      return tasks.map(({ Status }) => Status.ContainerStatus?.ContainerID ?? "");
    await sleep(100);
  }
  throw new Error(`${service} did not start`);
}

async function createService(api: ApiClient, Name: string, container: object, task: object = {}): Promise<string> {
  const { Id } = await api.ok<Answer>(`GET /images/${IMAGE}/json`);
  const ContainerSpec = { Image: Id, Args: SLEEP, StopGracePeriod: 1e6, ...container };
  await api.ok("POST /services/create", { Name, TaskTemplate: { ContainerSpec, ...task } });
  return (await containersOf(api, Name)).join();
}

compare(
  "limits read back after each update",
  async (api) => {
    const id = await create(api, { Init: false, Annotations: { a: "b" }, Memory: 2 ** 26, PidsLimit: -1 });
    await api.ok(`POST /containers/${id}/start`);
    const updates = [
      {},
      ...[32, 0, 48, -1, null, -2].map((PidsLimit) => ({ PidsLimit })),
      ...[15_000, 0, -1, 0, 20_000].map((CpuQuota) => ({ CpuQuota })),
      { Memory: 2 ** 26 + 2 ** 25 },
      { MemorySwap: -1 },
      { Memory: 2 ** 28, MemorySwap: 2 ** 29 },
      { CpuShares: 100, MemoryReservation: 2 ** 25, CpusetCpus: "0" },
      ...["always", "", "no"].map((Name) => ({ RestartPolicy: { Name } })),
    ];
    const keys = ["Init", "Annotations", ...updates.flatMap(Object.keys)];
    const seen: Record<string, Json> = {};
    for (const [index, update] of updates.entries()) {
      await api.ok(`POST /containers/${id}/update`, update);
      seen[`${index} ${JSON.stringify(update)}`] = await hostConfig(api, id, keys);
    }
    return seen;
  },
  {
    "the default swap limit follows the memory limit": [/"Memory":100663296\}\.MemorySwap: 201326592/],
    ...SHOWS_NO_PIDS_LIMIT,
  },
);

compare(
  "older API versions get their defaults",
  async (api) => {
    const seen: Record<string, Json> = {};
    for (const version of [24, 39, 40, 42, 43, 45, 46, 51].map((minor) => `/v1.${minor}`)) {
      const id = await create(
        api,
        { Annotations: { a: "b" }, PidsLimit: 32, ConsoleSize: [5, 6], AutoRemove: true },
        version,
      );
      await api.ok(`POST ${version}/containers/${id}/update`, { PidsLimit: 0 });
      const [listed] = await api.ok<Answer[]>(`GET ${version}/containers/json?all=1&${filtersQuery({ id: [id] })}`);
      await api.call("POST /networks/create", { Name: "own" });
      const attached = await create(api, { NetworkMode: "own" });
      const { NetworkSettings } = await api.ok<Answer>(`GET ${version}/containers/${attached}/json`);
      const [image] = await api.ok<Answer[]>(`GET ${version}/images/json`);
      seen[version] = {
        ...(await hostConfig(api, id, ["IpcMode", "PidsLimit", "Annotations", "ConsoleSize", "AutoRemove"])),
        listed: listed?.HostConfig,
        aliases: JSON.stringify(NetworkSettings.Networks.own.Aliases).replace(attached.slice(0, 12), "ID"),
        isCounted: image?.Containers !== -1,
      };
    }
    return seen;
  },
  {
    "older versions may use newer fields": [
      /^\.\/v1\.(24|39|40|42)\.(Annotations|ConsoleSize|AutoRemove)/,
      /isCounted: true/,
    ],
  },
);

compare("only shareable IPC can be joined", async (api) => {
  const seen: Record<string, unknown> = {};
  let shareable = "";
  for (const mode of ["", "private", "none", "shareable", "joined"]) {
    const donor = await create(api, { IpcMode: mode === "joined" ? `container:${shareable}` : mode });
    shareable = donor;
    await api.ok(`POST /containers/${donor}/start`);
    const { status, text } = await api.call(
      `POST /containers/${await create(api, { IpcMode: `container:${donor}` })}/start`,
    );
    seen[mode] = { status, isExplained: text.includes("non-shareable IPC") };
  }
  return seen;
});

compare(
  "a task's container reads back its service's settings",
  async (api) => {
    const seen: Record<string, Json> = {};
    for (const [Init, Pids] of [
      [undefined, 30],
      [false, -1],
    ]) {
      const id = await createService(api, `init-${Init}`, { Init }, { Resources: { Limits: { Pids } } });
      const { TaskTemplate } = (await api.ok<Answer>(`GET /services/init-${Init}`)).Spec;
      seen[String(Init)] = { ...(await hostConfig(api, id, ["Init", "PidsLimit"])), resources: TaskTemplate.Resources };
    }
    return seen;
  },
  SHOWS_NO_PIDS_LIMIT,
);

compare("an update that changes nothing raises the version and replaces no task", async (api) => {
  const container = await createService(api, "same", {});
  for (const kind of ["secrets", "configs"]) await api.ok(`POST /${kind}/create`, { Name: "same", Data: "YQ==" });
  const [node] = await api.ok<Answer[]>("GET /nodes");
  const seen: Record<string, Json> = {};
  for (const path of ["services/same", "secrets/same", "configs/same", `nodes/${node?.ID}`, "swarm"]) {
    const { Spec, Version } = await api.ok<Answer>(`GET /${path}`);
    const update = async (): Promise<number> =>
      (await api.call(`POST /${path}/update?version=${Version.Index}`, Spec)).status;
    const statuses = [await update(), await update()];
    seen[path.replace(/\/.*/, "")] = {
      statuses,
      isRaised: (await api.ok<Answer>(`GET /${path}`)).Version.Index > Version.Index,
    };
  }
  return { seen, isKept: (await containersOf(api, "same")).join() === container };
});

compare(
  "pruning all images removes the spare tags of those in use",
  async (api) => {
    const source = await create(api, {});
    for (const repo of ["by-id", "by-first", "by-last"]) {
      const { Id } = await api.ok<Answer>(`POST /commit?container=${source}&repo=${repo}&tag=h&comment=${repo}`);
      for (const tag of ["z", "a"]) await api.ok(`POST /images/${Id}/tag?repo=${repo}&tag=${tag}`);
      await api.ok("POST /containers/create", {
        Image: { "by-first": `${repo}:a`, "by-last": `${repo}:z` }[repo] ?? Id,
      });
    }
    const { ImagesDeleted } = await api.ok<Answer>(`POST /images/prune?${filtersQuery({ dangling: ["false"] })}`);
    const names = ImagesDeleted.map(({ Untagged = "" }) => Untagged);
    return Object.fromEntries(names.filter((name) => name.startsWith("by-")).map((name) => [name, "removed"]));
  },
  { "the tag that a container names stays": [/^\.by-first:a: absent/, /^\.by-first:z: "removed"/] },
);

compare(
  "a new swarm reads back ForceRotate",
  async (api) => {
    const { NodeAddr } = (await api.ok<Answer>("GET /info")).Swarm;
    await api.ok("POST /swarm/leave?force=1");
    await api.ok("POST /swarm/init", {
      ListenAddr: `${NodeAddr}:2377`,
      AdvertiseAddr: NodeAddr,
      Spec: { CAConfig: { ForceRotate: 6 } },
    });
    const { RootRotationInProgress, Spec } = await api.ok<Answer>("GET /swarm");
    return { RootRotationInProgress, CAConfig: Spec.CAConfig };
  },
  { "a new root is not rotated": [/^\.RootRotationInProgress: false/] },
);
