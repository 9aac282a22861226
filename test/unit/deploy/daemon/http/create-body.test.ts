// Tests the body of POST /containers/create: conversion, the round trip through inspect, and validation.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MASKED_PATHS, READ_ONLY_PATHS } from "../../../../../agent/container/spec/spec.ts";
import { fc } from "../../../../support/fast-check.ts";
import { requestedConfigOf } from "../../../../../deploy/docker/json/container/requested.ts";
import { hostConfigJson } from "../../../../../deploy/docker/json/container/host-config.ts";
import { type CreateRequest, readCreateRequest } from "../../../../../deploy/docker/json/container/read-create.ts";
import { withLimits } from "../../../../../deploy/docker/json/container/read-limits.ts";
import { checkUpdatable } from "../../../../../deploy/docker/json/container/unsupported.ts";
import { checkProtectedPaths } from "../../../../../deploy/daemon/http/containers/protected-paths.ts";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { ContainerConfig } from "../../../../../proto/gen/containers.ts";

function read(HostConfig: object, more: object = {}): CreateRequest {
  return readCreateRequest(Fields.of({ Image: "web", HostConfig, ...more }));
}

const HOST = {
  Binds: ["/etc/app:/conf/:ro,z,rslave", "data:/data:nocopy"],
  Mounts: [{ Type: "volume", Source: "logs", Target: "/logs", VolumeOptions: { Subpath: "web" } }],
  Tmpfs: { "/run": "rw,exec,size=1m,mode=755,uid=7" },
  PortBindings: {
    "53/udp": [{ HostIp: "127.0.0.1", HostPort: "5300-5310" }],
    "80/tcp": [{ HostIp: "", HostPort: "" }],
  },
  RestartPolicy: { Name: "on-failure", MaximumRetryCount: 3 },
  LogConfig: { Type: "local", Config: { "max-size": "1m", labels: "a" } },
  Devices: [{ PathOnHost: "/dev/null", PathInContainer: "/dev/x", CgroupPermissions: "r" }],
  Ulimits: [{ Name: "nofile", Soft: 1, Hard: 2 }],
  ExtraHosts: ["six:::1", "me:host-gateway"],
  SecurityOpt: ["no-new-privileges:true", "seccomp=unconfined", "label:disable", "apparmor=strict"],
  CapAdd: ["NET_ADMIN"],
  Memory: 2 ** 26,
  MemorySwap: -1,
  MemorySwappiness: 0,
  NanoCpus: 500_000_000,
  CpusetCpus: "0-1",
  PidsLimit: 9,
  PidMode: "container:db",
  ShmSize: 1_024,
  Init: true,
};

test("inspect returns what was requested, and its output creates the same container again", () => {
  const { config } = read(HOST);
  const shown = hostConfigJson(config, requestedConfigOf(config));
  assert.deepEqual(shown, { ...shown, ...HOST });
  const again = read(shown);
  assert.deepEqual(
    [again.config.container, again.config.limits, again.warnings],
    [config.container, config.limits, []],
  );
});

test("converts mounts, names and security options for the engine", () => {
  const { container, options } = read(HOST, {
    Volumes: { "/data/": {}, "/own": {} },
    Entrypoint: [],
    Cmd: "run",
  }).config;
  assert.equal(container.mounts.length, 5);
  assert.partialDeepStrictEqual(container, {
    mounts: [
      { source: "/etc/app", target: "/conf", readOnly: true, bindPropagation: "rslave", bindCreateSrc: true },
      { source: "data", target: "/data", volumeNoCopy: true },
      { source: "logs", volumeSubpath: "web" },
      { target: "/run", tmpfsSizeBytes: 2 ** 20, tmpfsMode: 0o755 },
      { source: "", target: "/own" },
    ],
    hosts: ["::1 six", "host-gateway me"],
    command: [""],
    args: ["run"],
    noNewPrivileges: true,
    apparmor: "strict",
  });
  assert.deepEqual([options.tmpfsOptions, options.seccomp], [{ "/run": "exec,uid=7" }, "unconfined"]);
});

test("an update changes the fields that it specifies", () => {
  const { config } = read(HOST);
  const updated = withLimits(config, Fields.of({ Memory: 0, PidsLimit: -1, RestartPolicy: { Name: "" } }));
  assert.deepEqual(updated, { ...config, limits: { ...config.limits, pids: -1 } });
  assert.equal(hostConfigJson(updated, requestedConfigOf(config))["PidsLimit"], -1, "a client can write it back");
});

test("rejects or warns about unsupported fields by name", () => {
  const { warnings } = read({
    CpuCount: 1,
    KernelMemory: 1,
    BlkioWeight: 0,
    LogConfig: { Config: { compress: "true" } },
  });
  assert.match(warnings.join(), /CpuCount.*KernelMemory.*log option compress/);
  for (const [host, message] of [
    [{ DeviceRequests: [{ Capabilities: ["gpu"] }] }, /Capabilities\[0\]: it must be a list/],
    [{ BlkioWeight: 10, BlkioDeviceReadBps: [{}] }, /BlkioWeight, BlkioDeviceReadBps is not supported/],
    [{ Runtime: "runsc" }, /Runtime "runsc" is not supported/],
    [{ SecurityOpt: ["label=type:web_t"] }, /"label=type:web_t" is not supported/],
    [{ SecurityOpt: ["apparmor=&strict"] }, /use .*apparmor=NAME/],
    [{ LogConfig: { Type: "golf" } }, /log driver "golf"/],
    [{ Memory: "1g" }, /HostConfig.Memory: it must be an integer, not a string/],
    [{ Memory: 1_000 }, /Minimum memory/],
    [{ Binds: ["/a:/b:ro,rw"] }, /invalid mode: ro,rw/],
    [{ Binds: ["/a:/b"], Tmpfs: { "/c/../b": "" } }, /Duplicate mount point: \/b/],
    [{ Tmpfs: { "/a": "bind" } }, /tmpfs option "bind"/],
    [{ PortBindings: { "80": [{ HostPort: "70000" }] } }, /PortBindings.80\[0\].HostPort/],
    [{ ExtraHosts: ["a\nb:10.0.0.1"] }, /ExtraHosts/],
  ] as const)
    assert.throws(() => read(host), { code: "InvalidArgument", message });
});

test("any value of any field is either rejected with a message, or can be stored and shown", async () => {
  const { config, requested } = read(HOST);
  const keys = [
    ...Object.keys(hostConfigJson(config, requested)),
    "Cmd",
    "Env",
    "Labels",
    "Healthcheck",
    "StopTimeout",
    "Volumes",
  ];
  const text = fc.string({ unit: fc.constantFrom("/", ":", ",", "=", "-", "a", "1", "ro", "..", "\0", "size") });
  const values = fc.oneof(
    fc.jsonValue({ maxDepth: 2 }),
    fc.maxSafeInteger(),
    text,
    fc.array(text),
    fc.dictionary(text, text),
  );
  const property = fc.property(fc.constantFrom(...keys), values, (key, value) => {
    try {
      const made = read({ [key]: value }, { [key]: value }).config;
      hostConfigJson(made, requestedConfigOf(ContainerConfig.decode(ContainerConfig.encode(made).finish())));
    } catch (error) {
      if (!isSwarmError(error, "InvalidArgument")) throw error;
    }
  });
  await fc.assert(property, { numRuns: 2_000 });
});

test("an endpoint copied from inspect keeps its MAC address only if a user chose it", () => {
  const macOf = (endpoint: object): string | undefined =>
    read({}, { NetworkingConfig: { EndpointsConfig: { own: endpoint } } }).config.places[0]?.mac;
  assert.equal(macOf({ IPAddress: "172.18.0.5", MacAddress: "02:42:ac:12:00:05" }), "");
  assert.equal(macOf({ IPAddress: "172.18.0.6", MacAddress: "02:42:ac:12:00:05" }), "02:42:ac:12:00:05");
  assert.equal(macOf({ MacAddress: "02:42:ac:12:00:05" }), "02:42:ac:12:00:05");
});

test("an update is rejected if one of its settings cannot be applied", () => {
  checkUpdatable(Fields.of({ Memory: 2 ** 26, BlkioWeight: 0, BlkioDeviceReadBps: null, Devices: [], Ulimits: null }));
  const update = Fields.of({ Memory: 2 ** 26, BlkioWeight: 300, Ulimits: [{ Name: "nofile" }] });
  assert.throws(() => checkUpdatable(update), /an update of BlkioWeight, Ulimits is not supported/);
});

test("a health check that would never run is rejected", () => {
  const create = (...Test: readonly string[]) => readCreateRequest(Fields.of({ Image: "web", Healthcheck: { Test } }));
  for (const words of [["curl", "localhost"], ["CMD"]])
    assert.throws(() => create(...words), /invalid Healthcheck: the health check never runs/);
  for (const words of [[], ["NONE"], ["CMD-SHELL", "true"]]) create(...words);
});

test("a path is rejected if it would not be masked or read-only, and Docker's default lists are accepted", () => {
  const check = (host: object) => checkProtectedPaths(Fields.of(host), { unmasked: false });
  assert.throws(() => check({ MaskedPaths: ["/proc/kcore", "/proc/cpuinfo"] }), /remove \/proc\/cpuinfo/);
  assert.throws(() => check({ ReadonlyPaths: ["/proc/system"] }), /remove \/proc\/system/);
  const MaskedPaths = [...MASKED_PATHS, "/sys/devices/system/cpu/cpu0/thermal_throttle"];
  assert.deepEqual(check({ MaskedPaths, ReadonlyPaths: [...READ_ONLY_PATHS, "/proc/asound"] }), []);
  assert.match(check({ MaskedPaths: [] }).join(), /keeps its default paths/);
});
