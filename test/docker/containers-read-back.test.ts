// Compares how dockerd and tsswarmd create and return generated containers.

import { test } from "node:test";
import { type ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { CONTAINER_REQUESTS, NETWORK, PEER } from "./support/container-requests.ts";
import { assertSameAsDocker, openDaemons } from "./support/differential.ts";

const IMAGE = "tsswarm/demo:1";
const daemons = await openDaemons("boxes");

for (const api of [daemons.docker, daemons.tsswarm]) {
  await api.ok("POST /networks/create", { Name: NETWORK, IPAM: { Config: [{ Subnet: "172.16.7.0/24" }] } });
  await api.ok(`POST /containers/create?name=${PEER}`, {
    Image: IMAGE,
    Cmd: ["sleep", "600"],
    HostConfig: { IpcMode: "shareable" },
  });
  await api.ok(`POST /containers/${PEER}/start`);
}

/** Each daemon fills these fields with values of its own, so only their presence is compared. */
const GENERATED = /^(Created|StartedAt|Pid|Sandbox\w+|\w+Path|Gateway|IPAddress|IPPrefixLen|MacAddress)$/;
const UNORDERED = new Set(["MaskedPaths", "Mounts", "Ports"]);

const EXPECTED = {
  "rejections are worded differently": [/^\.outcome: "400 .*, not "400 /],
  "only a created container reads back, and `outcome` shows that difference": [
    /^\.seen: (absent, not .*|.*, not absent)$/,
  ],
  "tsswarm has its own runtime and storage": [/\.Runtime: "tsswarm", not "runc"/, /\.GraphDriver\.Data\./],
  "containers get their own cgroup namespace on cgroup v1 too": [/\.CgroupnsMode: "private", not "host"/],
  "no process limit differs from the default": [/\.PidsLimit: -1, not null$/],
  "a lab node has its own host name": [/\.Hostname: "m1", not /, /\.DNSNames: .*"m1"\], not /],
  "the host name that inspect reports is accepted back": [/: "created", not "400 conflicting options: hostname and /],
  "harmless requests are accepted": [
    /: "created", not "400 Minimum memory reservation /,
    /: "created", not "400 conflicting options: port publishing /,
  ],
  "a bad security option is the client's error": [/^\.outcome: "400 .*, not "500 invalid --security-opt/],
  "a port binding needs no entry in ExposedPorts": [/\.Ports\.(53\/udp|81\/tcp): \[\{.*, not absent/],
  "HostConfig.Links also applies to user-defined networks": [/\.own\.Links: \[.*"(peer:\w+|absent:absent)".*, not /],
  "masked and read-only paths can be cleared only together": [/\.(Masked|Readonly)Paths: \[".*, not \[\]/],
  "an anonymous volume is listed with its path": [/\.listed\[\]\.Mounts\[\]\.Source: "64 digits\/_data", not ""/],
};

interface Inspected {
  readonly Config: object;
  readonly HostConfig: object;
  readonly NetworkSettings: { readonly Networks: object };
}

function comparable(json: unknown): unknown {
  const text = JSON.stringify(json)
    .replaceAll(/\b([0-9a-f]{64}|[0-9a-f]{12})\b/g, (id) => `${id.length} digits`)
    .replaceAll(/"Source":"[^"]*\/volumes\//g, '"Source":"')
    .replaceAll(/"Up [^"(]*/g, '"Up');
  return JSON.parse(text, (key, value: unknown) => {
    if (UNORDERED.has(key) && Array.isArray(value))
      return (value as unknown[]).toSorted((a, b) => sortKey(a).localeCompare(sortKey(b)));
    return GENERATED.test(key) && Boolean(value) && !String(value).startsWith("0001-") ? "generated" : value;
  });
}

function sortKey(item: unknown): string {
  return (item as { readonly Destination?: string }).Destination ?? JSON.stringify(item);
}

async function observe(api: ApiClient, body: object, name: string): Promise<unknown> {
  const create = async (json: object): Promise<string> => {
    const { status, text } = await api.call(`POST /containers/create?name=${name}`, json);
    return status === 201 ? "created" : `${status} ${(JSON.parse(text) as { message: string }).message}`;
  };
  const inspect = (): Promise<Inspected> => api.ok(`GET /containers/${name}/json`);
  const remove = (): Promise<unknown> => api.call(`DELETE /containers/${name}?force=1&v=1`);
  const outcome = await create({ Image: IMAGE, ...body });
  if (outcome !== "created") return { outcome };
  const created = await inspect();
  const listed = await api.ok(`GET /containers/json?all=1&${filtersQuery({ name: [name, PEER] })}`);
  const isStarted = (await api.call(`POST /containers/${name}/start`)).status === 204;
  const running = isStarted ? await inspect() : undefined;
  await remove();
  const { Config, HostConfig, NetworkSettings } = running ?? created;
  const again = await create({
    ...Config,
    HostConfig,
    NetworkingConfig: { EndpointsConfig: NetworkSettings.Networks },
  });
  await remove();
  return comparable({ outcome, seen: { created, listed, running, again } });
}

test("containers read back as from dockerd, and can be created again from that", async () => {
  await assertSameAsDocker(daemons, { inputs: CONTAINER_REQUESTS, runs: 100, observe, expected: EXPECTED });
});
