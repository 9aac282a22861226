// Requests that are wrong in some way. They refer to the running container `up`, the created container `idle`, and a
// volume, network, service, secret and config that are each named `one`.

export const IMAGE = "tsswarm/demo:1";

export type BadRequest = readonly [target: string, body?: unknown, headers?: Readonly<Record<string, string>>];

const words = (text: string): string[] => text.trim().split(/\s+/);
const calls = (method: string, paths: string): BadRequest[] => words(paths).map((path) => [`${method} /${path}`]);
const posts = (path: string, bodies: readonly unknown[]): BadRequest[] => bodies.map((body) => [`POST /${path}`, body]);

const JSON_TYPE = { "Content-Type": "application/json" };
const MALFORMED = words(`
  commit containers/create containers/absent/exec containers/absent/update exec/absent/start networks/create
  networks/absent/connect networks/absent/disconnect volumes/create services/create services/absent/update?version=1
  secrets/create configs/create secrets/absent/update?version=1 nodes/absent/update?version=1 swarm/update?version=1
`).flatMap((path): BadRequest[] => [
  [`POST /${path}`, {}, { "Content-Type": "text/plain" }],
  ...["{a", "{} more", "[]"].map((text): BadRequest => [`POST /${path}`, Buffer.from(text), JSON_TYPE]),
]);

const FILTERED = words("containers/json images/json volumes networks services tasks nodes secrets configs").flatMap(
  (path) => calls("GET", `${path}?filters=x ${path}?filters=${encodeURIComponent('{"odd":["x"]}')}`),
);

const HOST_CONFIGS = [
  ...words("IpcMode PidMode UTSMode CgroupnsMode Isolation Runtime CpusetCpus").map((key) => ({ [key]: "odd" })),
  ...words("IpcMode PidMode NetworkMode").map((key) => ({ [key]: "container:" })),
  ...words("CapAdd CapDrop VolumesFrom Links ExtraHosts Binds").map((key) => ({ [key]: ["odd"] })),
  ...words("Memory CpuPeriod CpuQuota BlkioWeight").map((key) => ({ [key]: 5 })),
  ...words("ShmSize CpuShares NanoCpus OomScoreAdj MemorySwappiness").map((key) => ({ [key]: -2000 })),
  { CpusetCpus: "999" },
  { CpusetMems: "999" },
  { Tmpfs: { "/": "" } },
  { Tmpfs: { relative: "" } },
  { Binds: ["one:/a:odd"] },
  { Binds: ["one:/a", "one:/a"] },
  { Mounts: [{ Type: "bind", Source: "/absent/path", Target: "/a" }] },
  { Mounts: [{ Type: "volume", Source: "one", Target: "/a", VolumeOptions: { Subpath: "../a" } }] },
  { Mounts: [{ Type: "volume", Source: "one", Target: "/a", BindOptions: {} }] },
  { Mounts: [{ Type: "tmpfs", Source: "one", Target: "/a" }] },
  { Mounts: [{ Type: "odd", Target: "/a" }] },
  { RestartPolicy: { Name: "odd" } },
  { RestartPolicy: { Name: "always" }, AutoRemove: true },
  { PortBindings: { "80/tcp": [{ HostPort: "odd" }] } },
  { LogConfig: { Type: "json-file", Config: { mode: "odd" } } },
];

const endpoints = (EndpointsConfig: object): object => ({ NetworkingConfig: { EndpointsConfig } });
const CONTAINERS = [
  ...HOST_CONFIGS.map((HostConfig) => ({ HostConfig })),
  ...["absent", "UPPER", ""].map((Image) => ({ Image })),
  ...["", "=", "=a"].map((line) => ({ Env: [line] })),
  ...words("WorkingDir StopSignal MacAddress").map((key) => ({ [key]: "odd" })),
  ...words("Interval Timeout StartPeriod StartInterval").map((key) => ({ Healthcheck: { [key]: 500 } })),
  { Healthcheck: { Retries: -1 } },
  { Entrypoint: [""], Cmd: [] },
  endpoints({ one: { IPAMConfig: { IPv4Address: "odd" } } }),
  endpoints({ one: { IPAMConfig: { IPv4Address: "172.16.99.1" } } }),
  endpoints({ one: { MacAddress: "odd" } }),
  endpoints({ bridge: { Aliases: ["a"] } }),
].map((body) => ({ Image: IMAGE, Cmd: ["true"], ...body }));

export const SERVICE: { readonly TaskTemplate: object; readonly Mode: object } = {
  TaskTemplate: { ContainerSpec: { Image: IMAGE } },
  Mode: { Replicated: { Replicas: 0 } },
};
const task = (more: object): object => ({ TaskTemplate: { ...SERVICE.TaskTemplate, ...more } });
const SERVICES = [
  { Name: "one" },
  { Name: "a b" },
  { TaskTemplate: {} },
  { Mode: { Global: {}, Replicated: {} } },
  { UpdateConfig: { Order: "odd" } },
  { UpdateConfig: { MaxFailureRatio: 2 } },
  { EndpointSpec: { Mode: "dnsrr", Ports: [{ TargetPort: 80, PublishedPort: 80 }] } },
  task({ ContainerSpec: { Image: "UPPER" } }),
  task({ RestartPolicy: { Condition: "odd" } }),
  task({ Resources: { Limits: { MemoryBytes: 5 } } }),
  task({ Networks: [{ Target: "one" }] }),
  task({ Networks: [{ Target: "absent" }] }),
  task({ Networks: [{ Target: "ingress" }] }),
].map((body) => ({ ...SERVICE, ...body }));

const subnet = (config: object): object => ({ Name: "other", IPAM: { Config: [config] } });

export const BAD_REQUESTS: readonly BadRequest[] = [
  ...MALFORMED,
  ...FILTERED,
  ...calls(
    "GET",
    `containers/absent/json containers/absent/logs?stdout=1 containers/up/logs containers/up/logs?stdout=1&since=x
    containers/idle/top containers/absent/stats containers/absent/export containers/absent/changes containers/up/archive
    containers/up/archive?path=/absent containers/up/archive?path=/etc/hosts/ containers/up/archive?path=/etc/hosts/a
    containers/json?limit=x containers/json?before=absent exec/absent/json images/absent/json images/UPPER/json
    images/absent/history images/absent/get volumes/absent networks/absent networks/one?verbose=odd services/absent
    services/one?insertDefaults=odd services/one/logs services/absent/logs?stdout=1 tasks/absent nodes/absent
    secrets/absent configs/absent system/df?type=odd events?since=x events?since=2&until=1 v1.1/info v2.0/info odd`,
  ),
  ...calls(
    "POST",
    `containers/create containers/up/start containers/idle/stop containers/idle/kill containers/up/kill?signal=odd
    containers/up/kill?signal=0 containers/up/stop?t=x containers/up/stop?signal=odd containers/idle/pause
    containers/up/unpause containers/up/rename containers/up/rename?name=idle containers/up/rename?name=up
    containers/up/rename?name=a:b containers/up/resize containers/up/resize?h=-1&w=1 containers/up/resize?h=1&w=4294967296
    containers/up/resize?h=4294967295&w=4294967295 containers/idle/resize?h=1&w=1 containers/up/wait?condition=odd
    containers/absent/wait exec/absent/resize?h=1&w=1 exec/absent/resize commit?container=absent
    commit?container=idle&repo=UPPER commit?container=idle&changes=ODD images/absent/tag?repo=a
    images/${IMAGE}/tag?repo=UPPER images/${IMAGE}/tag?repo=a&tag=-b images/${IMAGE}/tag?repo=sha256&tag=a
    containers/prune?filters=x images/prune?filters=x volumes/prune?filters=x networks/prune?filters=x swarm/leave`,
  ),
  ...calls(
    "DELETE",
    `containers/up containers/absent containers/absent?force=1 images/absent images/${IMAGE} volumes/one volumes/absent
    volumes/absent?force=1 networks/one networks/bridge networks/absent services/absent secrets/absent nodes/absent`,
  ),
  ...calls("PUT", "containers/up/archive containers/up/archive?path=/absent containers/up/archive?path=/etc/hosts"),
  ...posts("containers/create", CONTAINERS),
  ...["name=up", "name=a:b", "platform=odd/odd"].flatMap((query) =>
    posts(`containers/create?${query}`, [{ Image: IMAGE }]),
  ),
  ...posts("v1.43/containers/create", [{ Image: IMAGE, ...endpoints({ one: {}, bridge: {} }) }]),
  ...posts("containers/up/start", [{ Binds: ["one:/b"] }]),
  ...posts("containers/up/exec", [{}, { Cmd: ["true"], User: "absent" }, { Cmd: ["true"], DetachKeys: "odd" }]),
  ...posts("containers/idle/exec", [{}, { Cmd: ["true"] }]),
  ...posts("containers/up/update", [{ Memory: 5 }, { CpusetCpus: "999" }, { NanoCpus: 1e9 }, { Memory: 2 ** 30 }]),
  ...posts("volumes/create", [{ Name: "a b" }, { Name: "other", DriverOpts: { odd: "1" } }]),
  ...posts("networks/create", [
    ...["", "one", "bridge", "host", "default"].map((Name) => ({ Name })),
    ...["one", "ingress", "a b"].map((Name) => ({ Name, Driver: "overlay" })),
    { Name: "other", Driver: "host" },
    { Name: "other", Driver: "overlay", Ingress: true },
    subnet({ Subnet: "odd" }),
    subnet({ Subnet: "172.16.7.0/24" }),
    subnet({ Subnet: "172.16.8.0/24", Gateway: "172.16.9.1" }),
  ]),
  ...["one", "host", "none", "absent", "ingress"].flatMap((name) =>
    posts(`networks/${name}/connect`, [{ Container: "up" }]),
  ),
  ...posts("networks/one/connect", [{}, { Container: "absent" }]),
  ...posts("networks/bridge/disconnect", [{}, { Container: "absent" }, { Container: "up" }]),
  ...posts("services/create", SERVICES),
  ...["", "?version=x", "?version=1"].flatMap((query) =>
    posts(`services/one/update${query}`, [{ ...SERVICE, Name: "one" }]),
  ),
  ...["secrets", "configs"].flatMap((kind) =>
    posts(`${kind}/create`, [
      { Name: "one", Data: "YQ==" },
      { Name: "a b", Data: "YQ==" },
      { Name: "a" },
      { Name: "a", Data: "!" },
    ]),
  ),
  ...posts("swarm/unlock", [{ UnlockKey: "odd" }]),
];
