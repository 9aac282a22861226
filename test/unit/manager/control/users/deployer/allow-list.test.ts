// Tests every rule of a deployer's allow-list, through create, plan and stack deploy.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  Mount_Type,
  NamespaceMode,
  NetworkSpec,
  PortConfig_Protocol,
  PortConfig_PublishMode,
} from "../../../../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { logFields } from "../../../../../../proto/model/task/log-driver.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { BANK, Bench, type Fields, SHOP, assertDenied, service } from "./support/bench.ts";

const mount = (fields: Fields): NormalizedServiceSpec => service({ mounts: [{ target: "/data", ...fields }] });
const volume = (source: string, fields: Fields = {}): NormalizedServiceSpec =>
  mount({ type: Mount_Type.VOLUME, source, ...fields });
const on = (target: string, fields: Fields = {}, container: Fields = {}): NormalizedServiceSpec =>
  service(container, { networks: [{ target, ...fields }] });
const port = (fields: Fields): NormalizedServiceSpec =>
  service({}, {}, { endpoint: { ports: [{ targetPort: 80, ...fields }] } });
const log = (driver: string, options: Readonly<Record<string, string>> = {}): NormalizedServiceSpec =>
  service({ ...logFields({ driver, options }) });
const ulimit = (name: string, hard: number, task: Fields = {}): NormalizedServiceSpec =>
  service({ ulimits: [{ name, soft: hard, hard }] }, task);
const EVERY_GRANT = ["port", "network", "volume", "secret", "config", "bind", "capability"].map((kind) => `${kind}=*`);

const ALLOWED: Readonly<Record<string, NormalizedServiceSpec>> = {
  "process settings": service({
    command: ["sh"],
    env: ["A=1"],
    user: "0",
    init: true,
    shmBytes: 1 << 26,
    oomScoreAdj: 5,
  }),
  "default capabilities": service({ capabilityDrop: ["ALL"], capabilityAdd: ["chown", "CAP_SETUID"] }),
  "no IPC": service({ ipcMode: NamespaceMode.NONE }),
  "harmless sysctls": service({ sysctls: { "net.core.somaxconn": "1024", "kernel/shmmax": "1" } }),
  "open files": ulimit("nofile", 65_536),
  "locked memory within a limit": ulimit("memlock", -1, { limits: { memoryBytes: 1 << 26 } }),
  "local logs": log("json-file", { "max-size": "1m", tag: "{{.ImageName}}|{{.Name}}" }),
  "a tag with the prefix": log("redis", { tag: "shop_web" }),
  "a tmpfs": mount({ type: Mount_Type.TMPFS, tmpfsOptions: ["exec", "uid=1"] }),
  "an anonymous volume": volume(""),
  "its volume": volume("shop_data", { volumeLabels: SHOP, volumeSubpath: "a" }),
  "a volume per slot": volume("{{.Service.Name}}_{{.Task.Slot}}"),
  "its network, with any name": on("shop_net", { aliases: ["db"] }, { hostname: "db" }),
  "no network": on("none"),
  "its secret and config": service({ secrets: [{ name: "shop_key" }], configs: [{ name: "shop_key" }] }),
};

/** By the grant that each needs. */
const GRANTED: readonly (readonly [string, NormalizedServiceSpec])[] = [
  ["port=80", port({ publishedPort: 80 })],
  ["port=81", port({ publishedPort: 81, publishMode: PortConfig_PublishMode.HOST })],
  ["port=53/udp", port({ publishedPort: 53, protocol: PortConfig_Protocol.UDP })],
  ["port=30000-32767", port({})],
  ["port=*", port({ publishMode: PortConfig_PublishMode.HOST })],
  ["bind=/srv/shop", mount({ source: "/srv//shop/" })],
  ["pids=-1", service({}, { limits: { pids: -1 } })],
  ["capability=NET_ADMIN", service({ capabilityAdd: ["cap_net_admin"] })],
  ["metadata=shop_web", service({ allowMetadata: true })],
  ["capability=ALL", service({ capabilityAdd: ["ALL"] })],
  ["network=proxy", on("proxy", { aliases: ["shop_www"] })],
  ["network=bank_net", on("bank_net")],
  ["network=host", on("host")],
  ["volume=bank_data", volume("bank_data", { volumeLabels: SHOP })],
  ["volume=bank_data", volume("bank_data", { volumeStack: "bank" })],
  ["volume=data", volume("data", { volumeStack: "shop" })],
  ["volume={{.Node.Hostname}}", volume("{{.Node.Hostname}}")],
  ["secret=bank_key", service({ secrets: [{ name: "bank_key" }] })],
  ["secret=shop_loose", service({ secrets: [{ name: "shop_loose" }] })],
  ["config=bank_key", service({ configs: [{ name: "BANK_KEY" }] })],
];

/** Denied whatever the grants. */
const DENIED: readonly (readonly [RegExp, NormalizedServiceSpec])[] = [
  [/setting privileged requires the admin role/, service({ privileged: true })],
  [/setting devices/, service({ devices: ["/dev/fuse:/dev/fuse:rwm"] })],
  [/setting pid_mode/, service({ pidMode: NamespaceMode.HOST })],
  [/host's IPC namespace/, service({ ipcMode: NamespaceMode.HOST })],
  [/setting apparmor/, service({ apparmor: "unconfined" })],
  [/setting apparmor/, service({ apparmor: "strict" })],
  [/setting seccomp/, service({ seccomp: "unconfined" })],
  [/negative OOM/, service({ oomScoreAdj: -1 })],
  [/generic resource gpu/, service({}, { reservations: { generic: [{ kind: "gpu", count: 1 }] } })],
  [/sysctl net.ipv4.tcp_congestion_control/, service({ sysctls: { "net.ipv4.tcp_congestion_control": "bbr" } })],
  [/ulimit rtprio/, ulimit("rtprio", 99)],
  [/ulimit nofile above/, ulimit("nofile", -1)],
  [/memlock without a memory limit/, ulimit("memlock", -1)],
  [/log driver syslog.*\n.*log option syslog-address/, log("syslog", { "syslog-address": "udp://logs.example:514" })],
  [/log driver journald/, log("journald")],
  [/log tag must begin with "shop_"/, log("json-file", { tag: "bank_db" })],
  [/label com.docker.stack.namespace must name/, service({ labels: BANK })],
  [/label com.docker.stack.namespace must name/, volume("shop_data", { volumeLabels: BANK })],
  [
    /setting the driver options of volume shop_data/,
    volume("shop_data", { volumeOptions: { type: "none", o: "bind", device: "/srv" } }),
  ],
  [
    /setting the driver options of volume \/data/,
    volume("", { volumeOptions: { type: "none", o: "bind", device: "/srv" } }),
  ],
  [/a label in the hostname/, service({ hostname: "{{.Service.Labels.x}}" })],
  [/a label in the mount source/, volume("shop_{{.Service.Labels.x}}")],
  [/a label in the mount source/, mount({ source: '/srv/{{index .Service.Labels "x"}}' })],
  [/"\.\." in the bind mount/, mount({ source: "/srv/../etc" })],
  [/bind propagation rshared/, mount({ source: "/srv", bindPropagation: "rshared" })],
  [/tmpfs option dev/, mount({ type: Mount_Type.TMPFS, tmpfsOptions: ["dev"] })],
  [/host's network requires the grant network=host/, on("host")],
  [/setting driver_options/, on("shop_net", { driverOptions: { a: "b" } })],
  [/alias or hostname db must begin with "shop_"/, on("proxy", { aliases: ["db"] })],
  [/alias or hostname api.example.com must begin/, on("proxy", {}, { hostname: "api.example.com" })],
  [/alias or hostname tasks.BANK_db belongs to another service/, on("proxy", { aliases: ["tasks.BANK_db"] })],
  [/its name must begin with "shop_"/, service({}, {}, { name: "bank_web" })],
];

function stackWith(spec: NormalizedServiceSpec): StackSpec {
  return { ...StackSpec.create({ name: "shop" }), services: [{ ...StackService.create(), spec }] };
}

async function assertAllowed(bench: Bench, spec: NormalizedServiceSpec): Promise<void> {
  await bench.ci.planService({ id: "", spec }, LOCAL);
  await bench.submit(stackWith(spec), { dryRun: true });
  await bench.create(spec);
  assert.equal(bench.service("shop_web").spec.name, "shop_web");
}

async function assertDeniedEverywhere(bench: Bench, spec: NormalizedServiceSpec, pattern: RegExp): Promise<void> {
  const { version } = bench.fake.view;
  await assertDenied(bench.create(spec), pattern);
  await assertDenied(bench.ci.planService({ id: "", spec }, LOCAL), pattern);
  for (const dryRun of [true, false]) await assertDenied(bench.submit(stackWith(spec), { dryRun }), pattern);
  assert.equal(bench.fake.view.version, version);
}

for (const [title, spec] of Object.entries(ALLOWED))
  test(`a deployer needs no grant for ${title}`, async () => assertAllowed(await Bench.open(), spec));

test("a process limit needs a grant only above a node's default", async () => {
  const bench = await Bench.open();
  const limited = (pids: number): NormalizedServiceSpec => service({}, { limits: { pids } });
  const size = { memoryBytes: 2e9, pids: 6_000 };
  bench.fake.addNode("small", size);
  await bench.ci.planService({ id: "", spec: limited(6_000) }, LOCAL);
  bench.allow("pids=9000");
  await assertAllowed(bench, limited(6_001));
});

for (const [grant, spec] of GRANTED)
  test(`a denial names ${grant}, which then allows the service`, async () => {
    const bench = await Bench.open();
    const text = grant.replaceAll(/[*{}]/g, "\\$&");
    await assertDeniedEverywhere(bench, spec, new RegExp(`requires the grant ${text}\n.*--allow-add '?${text}'? ci`));
    bench.allow(grant);
    await assertAllowed(bench, spec);
  });

for (const [pattern, spec] of DENIED)
  test(`wildcard grants do not allow ${pattern.source}`, async () => {
    const bench = await Bench.open();
    bench.allow(...EVERY_GRANT);
    await assertDeniedEverywhere(bench, spec, pattern);
  });

const NETWORKS: readonly (readonly [RegExp | undefined, Fields])[] = [
  [undefined, { internal: true, attachable: true, ipv6: true, options: { "com.docker.network.driver.mtu": "1400" } }],
  [undefined, { driver: "bridge", ipam: [{ subnet: "10.200.0.0/24" }] }],
  [undefined, { options: { encrypted: "" } }],
  [/network driver macvlan/, { driver: "macvlan", options: { parent: "eth0" }, ipam: [{ subnet: "10.200.0.0/24" }] }],
  [/network option tsswarm.datapath/, { options: { "tsswarm.datapath": "direct" } }],
  [/subnet 203.0.113.0\/24, which does not fit/, { ipam: [{ subnet: "203.0.113.0/24" }] }],
  [/subnet 10.128.0.0\/9, which does not fit/, { ipam: [{ subnet: "10.128.0.0/9" }] }],
  [/its name must begin with "shop_"/, { name: "public" }],
];

for (const [pattern, fields] of NETWORKS)
  test(`a deployer's network with ${JSON.stringify(fields)} is ${pattern ? "denied" : "allowed"}`, async () => {
    const bench = await Bench.open();
    const spec = NetworkSpec.fromPartial({ name: "shop_new", labels: SHOP, ...fields });
    const plan = (): Promise<unknown> =>
      bench.submit({ ...StackSpec.create({ name: "shop" }), networks: [spec] }, { dryRun: true });
    for (const call of [plan, () => bench.ci.createNetwork({ spec }, LOCAL)])
      await (pattern === undefined ? call() : assertDenied(call(), pattern));
    assert.equal(bench.fake.view.networks.byName(spec.name).length, pattern === undefined ? 1 : 0);
  });
