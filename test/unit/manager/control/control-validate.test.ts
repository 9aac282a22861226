// Tests spec validation. Each error must name the field and say what is valid.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { validateClusterSpec, validateNodeSpec } from "../../../../manager/mechanisms/validation/node.ts";
import { SPEC_BYTES_MAX, validateServiceSpec } from "../../../../manager/mechanisms/validation/service.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import {
  ClusterSpec,
  ContainerSpec,
  EndpointSpec,
  Mount,
  Mount_Type,
  NodeSpec,
  Placement,
  PortConfig,
  PortConfig_PublishMode,
  Resources,
  RestartPolicy,
  ServiceSpec,
  TaskSpec,
  Ulimit,
} from "../../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";

type Input<T extends { create: (...args: never[]) => unknown }> = Parameters<T["create"]>[0];

interface Change {
  readonly spec?: object;
  readonly container?: object;
  readonly task?: object;
}

function check({ spec = {}, container = {}, task = {} }: Change): void {
  validateServiceSpec(
    normalizeServiceSpec({
      ...ServiceSpec.create(),
      name: "web",
      ...spec,
      task: {
        ...TaskSpec.create(),
        ...task,
        container: { ...ContainerSpec.create(), image: "web:1", ...container },
      },
    }),
  );
}

function port(change: object): object {
  const ports = [
    { ...PortConfig.create(), targetPort: 80, publishMode: PortConfig_PublishMode.HOST, ...change },
  ] as readonly PortConfig[];
  return { spec: { endpoint: { ...EndpointSpec.create(), ports } } };
}

function mount(change: object): Change {
  return { container: { mounts: [{ ...Mount.create(), source: "/src", target: "/data", ...change }] } };
}

function limit(change: object): Change {
  return { container: { ulimits: [{ ...Ulimit.create(), name: "nofile", soft: 1, hard: 2, ...change }] } };
}

test("a plain service is valid", () => {
  check({});
  check({
    spec: { labels: { team: "a" }, mode: { $case: "replicated", value: { replicas: 3 } } },
    container: {
      image: "registry.example:5000/team/web@sha256:" + "a".repeat(64),
      command: ["/bin/web"],
      env: ["A=1", "EMPTY=", "FROM_NODE"],
      user: "1000:www-data",
      hostname: "my_web.example",
      hosts: ["10.0.0.7 db db.example", "::1 me"],
      dnsServers: ["10.0.0.1", "fd00::1"],
      dnsSearch: ["."],
      dnsOptions: ["ndots:2"],
      stopSignal: "SIGQUIT",
      stopGraceMs: 0,
      capabilityAdd: ["CAP_NET_ADMIN", "sys_time"],
      capabilityDrop: ["ALL"],
      sysctls: { "net.core.somaxconn": "1024", "net.ipv4.conf.eth0/1.forwarding": "1" },
      dir: "/srv",
    },
    task: {
      limits: { ...Resources.create(), memoryBytes: 4_194_304, nanoCpus: 500_000_000, pids: 100 },
      restart: { ...RestartPolicy.create(), maxAttempts: 3, delayMs: 0 },
      placement: { ...Placement.create(), constraints: ["node.role==worker", "node.labels.zone != a"] },
    },
  });
  check(port({ publishedPort: 8080 }));
  check(mount({}));
  check(mount({ type: Mount_Type.TMPFS, source: "", tmpfsSizeBytes: 1_048_576, tmpfsMode: 0o700 }));
  check(mount({ type: Mount_Type.VOLUME, source: "data" }));
  check(mount({ type: Mount_Type.VOLUME, source: "" }));
  check(mount({ type: Mount_Type.VOLUME, source: "data-{{.Task.Slot}}", readOnly: true, volumeSubpath: "a/b" }));
  check(mount({ type: Mount_Type.VOLUME, volumeOptions: { type: "nfs", device: ":/x", o: "addr=a" }, source: "nfs" }));
  check(limit({ soft: -1, hard: -1 }));
});

const REFUSED: readonly (readonly [Change, string | RegExp])[] = [
  [{ spec: { name: "" } }, /name must be provided/],
  [{ spec: { name: "-web" } }, /name "-web" is not valid/],
  [{ spec: { name: "w eb" } }, /name "w eb" is not valid/],
  [{ spec: { name: "x".repeat(64) } }, /63 characters or fewer/],
  [{ spec: { mode: { $case: "replicated", value: { replicas: 100_001 } } } }, /replicas 100001 is not valid/],
  [{ container: { image: "" } }, /image reference must be provided/],
  [{ container: { image: "Web:1" } }, /must be lowercase/],
  [{ container: { env: ["=x"] } }, /task\.container\.env\[0\] "=<hidden>" is not valid: it must be KEY=VALUE/],
  [{ container: { env: ["A=\0"] } }, /NUL/],
  [{ container: { dir: "srv" } }, /absolute path/],
  [{ container: { user: "a:b:c" } }, /name\|uid/],
  [{ container: { hostname: "a\nb" } }, /without control characters/],
  [{ container: { hostname: "x".repeat(65) } }, /at most 64 bytes/],
  [{ container: { hosts: ["10.0.0.7 db\n::1 db"] } }, /line break/],
  [{ container: { hosts: ["db 10.0.0.7"] } }, /IP NAME/],
  [{ container: { dnsServers: ["dns.example"] } }, /IP address/],
  [{ container: { stopSignal: "SIGNOPE" } }, /SIGTERM/],
  [{ container: { stopGraceMs: -1 } }, /stop_grace_ms -1 is not valid/],
  [{ container: { capabilityAdd: ["NET_NOPE"] } }, /capability_add\[0\] "NET_NOPE"/],
  [{ container: { sysctls: { "kernel.panic": "1" } } }, /cannot be set in a container/],
  [{ container: { sysctls: { "net/../kernel/panic": "1" } } }, /cannot be set in a container/],
  [{ container: { sysctls: { "net.../etc": "1" } } }, /cannot be set in a container/],
  [{ container: { args: Array.from({ length: 1_025 }, () => "x") } }, /1025 items; the maximum is 1024/],
  [{ container: { command: ["", "x"] } }, /first argument must not be empty/],
  [limit({ name: "files" }), /one of core/],
  [limit({ soft: 3 }), /soft limit \(3\) is above the hard limit \(2\)/],
  [mount({ target: "data" }), /absolute path/],
  [mount({ source: "/a/{{.Task.Slot}}/../b" }), /a template must not contain "\.\."/],
  [mount({ target: "/a/.." }), /container's root/],
  [mount({ target: "//" }), /container's root/],
  [mount({ source: "" }), /absolute path/],
  [mount({ bindPropagation: "both" }), /rprivate/],
  [mount({ type: 7 }), /one of bind, tmpfs, volume/],
  [mount({ type: Mount_Type.TMPFS }), /a tmpfs has no source/],
  [mount({ type: Mount_Type.VOLUME }), /mount \/data: "\/src" includes invalid characters .* use type=bind/],
  [mount({ type: Mount_Type.VOLUME, source: "", readOnly: true }), /ReadOnly mode when using anonymous volumes/],
  [mount({ type: Mount_Type.VOLUME, source: "ab", volumeDriver: "x/y" }), /volume driver "x\/y": managed plugins/],
  [
    mount({ type: Mount_Type.VOLUME, source: "ab", volumeOptions: { size: "1m" } }),
    /invalid option size "1m": .*from 128MiB to 15TiB/,
  ],
  [mount({ type: Mount_Type.VOLUME, source: "ab", volumeOptions: { type: "nfs" } }), /required option: "device"/],
  [mount({ type: Mount_Type.VOLUME, source: "ab", volumeSubpath: "a/../.." }), /path in the volume, without "\.\."/],
  [mount({ type: Mount_Type.VOLUME, source: "ab", bindPropagation: "shared" }), /bind options are for mounts/],
  [mount({ volumeNoCopy: true }), /volume options are for mounts of type volume/],
  [
    {
      container: {
        mounts: ["/data", "/data/"].map((target) => ({ ...Mount.create(), source: "/src", target })),
      },
    },
    "Duplicate mount point: /data",
  ],
  [{ task: { limits: { ...Resources.create(), memoryBytes: 4_194_303 } } }, /at least 4MiB/],
  [{ task: { limits: { ...Resources.create(), nanoCpus: 1 } } }, /from 0\.001/],
  [{ task: { restart: { ...RestartPolicy.create(), condition: 9 } } }, /one of any, on-failure, none/],
  [
    { task: { placement: { ...Placement.create(), constraints: ["node.role=manager"] } } },
    /task\.placement\.constraints\[0\].*KEY==VALUE/,
  ],
  [{ task: { placement: { ...Placement.create(), strategy: 9 } } }, /task\.placement\.strategy 9.*spread, binpack/],
  [
    { task: { placement: { ...Placement.create(), affinities: ["service=db"] } } },
    /task\.placement\.affinities\[0\].*"service=db".*service==NAME/,
  ],
  [
    { task: { reservations: { ...Resources.create(), generic: [{ kind: "gpu", count: -1, names: [] }] } } },
    /task\.reservations\.generic\[0\]\.count -1 is not valid: it must be a whole number from 0/,
  ],
  [
    { task: { reservations: { ...Resources.create(), generic: [{ kind: "gpu", count: 1, names: ["A"] }] } } },
    /task\.reservations\.generic\[0\] has both a count and names/,
  ],
  [
    { task: { reservations: { ...Resources.create(), generic: [{ kind: "a b", count: 1, names: [] }] } } },
    /task\.reservations\.generic\[0\]\.kind "a b" is not valid/,
  ],
  [port({ targetPort: 0 }), /target_port 0 is not valid/],
  [port({ publishedPort: 70_000 }), /published_port 70000 is not valid/],
];

for (const [change, expected] of REFUSED) {
  test(`rejects a service with ${String(expected)}`, () => {
    assert.throws(
      () => check(change),
      (error: unknown) => {
        assert.ok(error instanceof SwarmError);
        assert.equal(error.code, "InvalidArgument");
        if (typeof expected === "string") assert.equal(error.message, expected);
        else assert.match(error.message, expected);
        return true;
      },
    );
  });
}

test("a port is published once per protocol", () => {
  const ports = [80, 81].map((targetPort) => ({
    ...PortConfig.create(),
    targetPort,
    publishedPort: 8080,
    publishMode: PortConfig_PublishMode.HOST,
  }));
  assert.throws(
    () => check({ spec: { endpoint: { ports, mode: 0 } } }),
    /duplicate published port provided: 8080\/tcp/,
  );
  check({ spec: { endpoint: { ports: [ports[0], { ...ports[1], protocol: 1 }], mode: 0 } } });
});

test("rejects a spec whose total size is too large", () => {
  const env = Array.from({ length: 3 }, (_, index) => `A${index}=${"x".repeat(SPEC_BYTES_MAX / 3)}`);
  assert.throws(() => check({ container: { env } }), /the service spec is \d+ bytes/);
});

test("any name is either accepted or rejected with a clear error", async () => {
  await fc.assert(
    fc.property(fc.string({ maxLength: 80 }), (name) => {
      try {
        check({ spec: { name } });
      } catch (error) {
        assert.ok(error instanceof SwarmError && error.code === "InvalidArgument");
        return;
      }
      assert.match(name, /^[a-zA-Z0-9]/);
      assert.ok(name.length <= 63);
    }),
  );
});

test("validates the ranges of node and cluster settings", () => {
  validateNodeSpec({ ...NodeSpec.create(), labels: { zone: "a" } });
  assert.throws(() => validateNodeSpec({ ...NodeSpec.create(), name: "a b" }), /name "a b" is not valid/);
  assert.throws(
    () => validateNodeSpec({ ...NodeSpec.create(), availability: 5 as never }),
    /one of active, pause, drain/,
  );
  const cluster: Input<typeof ClusterSpec> = {};
  validateClusterSpec({ ...ClusterSpec.create(cluster), heartbeatPeriodMs: 1_000 });
  assert.throws(
    () => validateClusterSpec({ ...ClusterSpec.create(), heartbeatPeriodMs: 1 }),
    /dispatcher_heartbeat 1ms is not valid: it must be from 100ms to 1h0m0s$/,
  );
  assert.throws(() => validateClusterSpec({ ...ClusterSpec.create(), nodeCertExpiryMs: 60_000 }), /from 1h0m0s/);
});

test("a service accepts any platforms that an image declares", () => {
  const imagePlatforms = ["x86-64", "AMD64", "arm64/v8"].map((architecture) => ({ os: "linux", architecture }));
  check({ task: { placement: { ...Placement.create(), imagePlatforms } } });
  const long = [{ os: "linux", architecture: "a".repeat(1_000) }];
  assert.throws(
    () => check({ task: { placement: { ...Placement.create(), imagePlatforms: long } } }),
    /image_platforms\[0\]\.architecture/,
  );
});
