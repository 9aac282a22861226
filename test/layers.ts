// Which directory may import which files and packages. tidy.test.ts enforces these tables.

interface Layer {
  readonly name: string;
  /** The layer's files. A file belongs to the first layer that matches. */
  readonly files: RegExp;
  /** The project files that it may import, besides its own. */
  readonly may: RegExp;
  /** The packages and node: modules that it may import. */
  readonly packages: RegExp;
  /** Code that must not occur, with the reason. */
  readonly forbidden?: readonly { readonly code: RegExp; readonly because: string }[];
}

const ANY = /./;
const NONE = /^$/;
const CLOCK = {
  code: /\bDate\.now\(|\bnew Date\(\)|\bset(?:Timeout|Interval|Immediate)\(/,
  because: "inject a clock (proto/base/clock.ts), so that the simulator can control time",
};
const RANDOM = {
  code: /\bMath\.random\(|\brandomBytes\(|\brandomUUID\(/,
  because: "inject randomness (proto/base/random.ts), so that a seed replays a run",
};
const WAITING = {
  code: /\basync(?:\s*[(*]|\s+[#\w$]+)|\bawait\b|\bPromise\b/,
  because: "this layer must be synchronous",
};
const MARKUP = {
  code: /innerHTML|outerHTML|insertAdjacentHTML/i,
  because: "names, labels and logs must stay text",
};
const PURE = [CLOCK, RANDOM, WAITING];

/** The entries of deploy/, from low to high. Each may import only itself and those of earlier rows. */
export const DEPLOY_ORDER: readonly (readonly string[])[] = [
  ["docker", "install-commands.ts", "version.ts"],
  ["client", "config-file.ts"],
  ["lab", "dashboard", "migrate"],
  ["daemon", "cli"],
  ["packaging"],
];

/**
 * The entries of manager/, from low to high. Each may import only itself and earlier ones, so no directories form a cycle.
 * The groups are named so that a listing shows them from high to low.
 */
export const MANAGER_ORDER: readonly string[] = [
  "raft",
  ...within("persistence", ["store", "replication"]),
  "operations",
  ...within("mechanisms", [
    "passes",
    "calls",
    "registration",
    "addresses",
    "placement",
    "trash",
    "volumes",
    "ca",
    "routing",
    "validation",
    "secret-store",
    "orchestrator",
    "allocator",
    "scheduler",
    "dispatcher",
    "peers",
  ]),
  ...within("lifecycle", [
    "registries",
    "nodes",
    "networks",
    "routes",
    "services",
    "stacks",
    "secrets",
    "volumes",
    "cluster",
    "membership",
    "users",
    "migrations",
  ]),
  ...within("features", [
    "simulation",
    "streams",
    "stats",
    "autoscale",
    "why",
    "volume-backups",
    "volume-growth",
    "data-rollback",
    "trash",
    "one-off",
    "network-doctor",
    "image-transfers",
    "history",
    "events",
    "certificates",
    "alerts",
    "whatif",
    "maintenance",
    "image-checks",
    "readiness",
    "state-backup",
    "autolock",
    "index.ts",
    "catalog.ts",
  ]),
  "control",
  ...within("app", ["leader", "rpc", "types.ts", "startup", "metrics", "manager.ts"]),
  "index.ts",
];

function within(group: string, entries: readonly string[]): readonly string[] {
  return entries.map((entry) => `${group}/${entry}`);
}

/** The passes and the rules that they share, which the simulator and `--plan` run on copies of the state. */
const PURE_MANAGER_DIRECTORIES = [
  "operations",
  ...within("mechanisms", ["passes", "addresses", "placement", "volumes", "orchestrator", "allocator", "scheduler"]),
  ...within("lifecycle/stacks", ["rollout", "expiry"]),
];

const LAYERS: readonly Layer[] = [
  { name: "proto/gen", files: /^proto\/gen\//, may: /^proto\/gen\//, packages: ANY },
  {
    name: "proto/base",
    files: /^proto\/base\//,
    may: NONE,
    packages: /^(node:|(async-mutex|ipaddr\.js|lru-cache|re2js)$)/,
  },
  { name: "proto/parse", files: /^proto\/parse\//, may: /^proto\/base\//, packages: NONE, forbidden: PURE },
  {
    name: "proto/model",
    files: /^proto\/model\//,
    may: /^proto\/(gen|base|parse)\//,
    packages: NONE,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "proto/fields",
    files: /^proto\/fields\//,
    may: /^proto\/(gen|model|base|parse)\//,
    packages: NONE,
    forbidden: PURE,
  },
  {
    name: "proto/rpc",
    files: /^proto\/rpc\//,
    may: /^proto\//,
    packages: /^(@grpc\/grpc-js|node:)/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "proto/buildkit",
    files: /^proto\/buildkit\//,
    may: /^proto\/(gen|base)\//,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "native",
    files: /^native\//,
    may: /^proto\/base\//,
    packages: /^(koffi|apache-md5$|hash-wasm$|unixcrypt$|node:)/,
    forbidden: [RANDOM],
  },
  { name: "manager/raft (raft-ts)", files: /^manager\/raft\//, may: NONE, packages: NONE, forbidden: PURE },
  {
    name: "manager/persistence/replication",
    files: /^manager\/persistence\/replication\//,
    may: /^(proto\/|manager\/persistence\/store\/proposer\.ts$)/,
    packages: /^(raft-ts$|node:)/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "manager/persistence/store",
    files: /^manager\/persistence\/store\//,
    may: /^proto\//,
    packages: /^@bufbuild\/protobuf\/wire$/,
    forbidden: [CLOCK, RANDOM],
  },
  ...PURE_MANAGER_DIRECTORIES.map((name) => ({
    name: `manager/${name}`,
    files: new RegExp(`^manager/${name}/`),
    may: /^(manager\/|proto\/(model|parse|base|gen)\/)/,
    packages: NONE,
    forbidden: PURE,
  })),
  {
    name: "the ACME client",
    files: /^manager\/features\/certificates\/acme-client\.ts$/,
    may: /^(manager|proto)\//,
    packages: /^acme-client$/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "manager/mechanisms/ca",
    files: /^manager\/mechanisms\/ca\//,
    may: /^(manager|proto)\//,
    packages: /^(@peculiar\/x509|reflect-metadata|node:)/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "the manager's API, object rules and dispatcher",
    files: /^manager\/(control|lifecycle|mechanisms\/(calls|validation|secret-store|dispatcher))\//,
    may: /^(manager|proto)\//,
    packages: /^node:(net|async_hooks)$/,
    forbidden: [CLOCK, RANDOM],
  },
  { name: "manager", files: /^manager\//, may: /^(manager|proto)\//, packages: /^node:/, forbidden: [CLOCK, RANDOM] },
  { name: "agent/exec", files: /^agent\/exec\//, may: /^proto\//, packages: NONE, forbidden: [CLOCK, RANDOM] },
  ...["image", "volume"].map((name) => ({
    name: `agent/${name}`,
    files: new RegExp(`^agent/${name}/`),
    may: /^(proto\/|native\/index\.ts$)/,
    packages: name === "image" ? /^(socks$|node:)/ : /^node:/,
    forbidden: [CLOCK, RANDOM],
  })),
  {
    name: "agent/redis",
    files: /^agent\/redis\//,
    may: /^proto\//,
    packages: /^(ioredis|node:)/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/network",
    files: /^agent\/network\//,
    may: /^(proto\/|native\/index\.ts$)/,
    packages: /^(dns-packet|node:)/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/router/logins",
    files: /^agent\/router\/logins\//,
    may: /^(agent\/router\/|native\/index\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/router/process",
    files: /^agent\/router\/process\//,
    may: /^(agent\/router\/types\.ts$|native\/index\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/container",
    files: /^agent\/container\//,
    may: /^(agent\/(image|network|volume)\/|native\/index\.ts$|proto\/)/,
    packages: /^(yaml$|node:)/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/stats/history",
    files: /^agent\/stats\/history\//,
    may: /^(agent\/stats\/types\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/stats",
    files: /^agent\/stats\//,
    may: /^(agent\/(container|engine|network)\/|native\/index\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/builder",
    files: /^agent\/builder\//,
    may: /^(agent\/(container|engine|image|network|volume)\/|native\/index\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/engine",
    files: /^agent\/engine\//,
    may: /^(agent\/(container|image|network|volume)\/|native\/index\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/task",
    files: /^agent\/task\//,
    may: /^(agent\/(container|engine|exec|image|network)\/|native\/index\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "agent/open and the entry points",
    files: /^agent\/(open\/|(dns-stand-in|lease-keeper)\.ts$)/,
    may: /^(agent\/|native\/index\.ts$|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  { name: "agent/index.ts", files: /^agent\/index\.ts$/, may: /^agent\//, packages: NONE },
  {
    name: "agent",
    files: /^agent\//,
    may: /^(agent\/(exec|router\/logins)\/|proto\/)/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "deploy/docker/json",
    files: /^deploy\/docker\/json\//,
    may: /^proto\/(gen|model|base|parse|fields)\//,
    packages: NONE,
    forbidden: PURE,
  },
  {
    name: "deploy/docker/compose",
    files: /^deploy\/docker\/compose\//,
    may: /^proto\/(gen|model|base|parse|fields)\//,
    packages: /^(yaml|yaml\/util|node:path|node:net)$/,
    forbidden: PURE,
  },
  {
    name: "deploy/docker/credentials",
    files: /^deploy\/docker\/credentials\//,
    may: /^proto\/(base|gen)\//,
    packages: /^node:/,
  },
  {
    name: "deploy/client",
    files: /^deploy\/client\//,
    may: /^(proto|deploy)\//,
    packages: /^node:/,
  },
  {
    name: "deploy/lab, the demo image and the commands that use native code",
    files: /^deploy\/(lab|cli\/(lab|doctor|container\/copy)|packaging\/demo-image)\//,
    may: /^(proto\/|deploy\/|native\/index\.ts$)/,
    packages: /^(node:|commander)/,
  },
  {
    name: "deploy/migrate/host",
    files: /^deploy\/migrate\/host\//,
    may: /^(proto\/|(agent|native)\/index\.ts$|deploy\/client\/transport\/http\.ts$)/,
    packages: /^node:/,
  },
  {
    name: "deploy/migrate",
    files: /^deploy\/migrate\//,
    may: /^(proto\/|deploy\/(client|docker)\/)/,
    packages: /^node:/,
  },
  {
    name: "deploy/dashboard/api",
    files: /^deploy\/dashboard\/api\//,
    may: /^proto\/base\/errors\.ts$/,
    packages: NONE,
  },
  {
    name: "deploy/dashboard/web",
    files: /^deploy\/dashboard\/web\//,
    may: /^(deploy\/dashboard\/api\/|proto\/(base\/(errors|text|units)|model\/(routes\/latency|users\/(hidden|stacks)))\.ts$)/,
    packages: /^(preact|uplot|@xterm\/|@codemirror\/|@lezer\/)/,
    forbidden: [MARKUP],
  },
  {
    name: "deploy/dashboard/server",
    files: /^deploy\/dashboard\//,
    may: /^(proto\/|deploy\/(?!dashboard\/web\/))/,
    packages: /^(ws$|node:|@bufbuild\/protobuf\/wire$)/,
  },
  {
    name: "deploy/cli",
    files: /^deploy\/cli\//,
    may: /^(proto|deploy)\//,
    packages: /^(commander|node:)/,
  },
  {
    name: "deploy/daemon/http",
    files: /^deploy\/daemon\/http\/(?!listeners\/)/,
    may: /^(deploy\/daemon\/access\/|proto\/|(agent|native)\/index\.ts$|deploy\/(version|client\/operations\/swarm\/|docker\/(json|credentials)\/|daemon\/(services\/|settings\/options\.ts$)))/,
    packages: /^node:/,
    forbidden: [CLOCK, RANDOM],
  },
  {
    name: "deploy/daemon",
    files: /^deploy\/daemon\//,
    may: /^(proto\/|(manager|agent|native)\/index\.ts$|deploy\/(version|config-file|install-commands|docker\/credentials\/|daemon\/http\/|migrate\/host\/handlers\.ts$|dashboard\/(team\/messages|api\/sso)\.ts$))/,
    packages: /^(node:|commander|openid-client$)/,
  },
  { name: "deploy", files: /^deploy\//, may: /^(proto|deploy|native)\//, packages: ANY },
  { name: "test", files: /^test\//, may: ANY, packages: ANY },
];

export function layerOf(path: string): Layer | undefined {
  return LAYERS.find((layer) => layer.files.test(path));
}
