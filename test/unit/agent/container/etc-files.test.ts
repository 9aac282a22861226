// Tests the /etc files that the agent writes for a container.

import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createPreparer } from "../../../../agent/container/prepare.ts";
import { requestOf } from "../../../../agent/task/request.ts";
import { type EtcFilesRequest, etcFiles } from "../../../../agent/container/etc-files.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { Task } from "../../../../proto/gen/objects.ts";
import { ContainerSpec, Mount } from "../../../../proto/gen/specs.ts";
import { normalizeTask } from "../../../../proto/model/objects.ts";

const REQUEST: EtcFilesRequest = {
  hostname: "web-1",
  addresses: ["10.1.0.5/24"],
  hosts: [],
  dnsServers: [],
  dnsSearch: [],
  dnsOptions: [],
  nameServer: undefined,
  hostResolvConf:
    "# made by hand\nsearch lan example.com\nnameserver 127.0.0.53\nnameserver 10.0.0.2 # office\noptions ndots:2\n",
};

test("hosts lists the container's addresses and the requested entries", () => {
  const { hosts, hostname } = etcFiles({ ...REQUEST, hosts: ["10.0.0.7 db  db.lan"] });
  assert.match(hosts, /^127\.0\.0\.1\tlocalhost\n/);
  assert.match(hosts, /\n10\.0\.0\.7\tdb {2}db\.lan\n10\.1\.0\.5\tweb-1\n$/);
  assert.equal(hostname, "web-1\n");
  assert.match(etcFiles({ ...REQUEST, hostname: "a.b.c" }).hosts, /10\.1\.0\.5\ta\.b\.c a\n$/);
});

test("resolv.conf is the host's without its loopback servers", () => {
  assert.equal(etcFiles(REQUEST).resolvConf, "nameserver 10.0.0.2\nsearch lan example.com\noptions ndots:2\n");
});

test("falls back to Docker's default servers if a container can reach none of the host's", () => {
  for (const hostResolvConf of ["", "nameserver 127.0.0.1\nnameserver ::1\nnameserver fe80::1%eth0\n"]) {
    assert.equal(etcFiles({ ...REQUEST, hostResolvConf }).resolvConf, "nameserver 8.8.8.8\nnameserver 8.8.4.4\n");
  }
});

test("the service's DNS settings override the host's, including loopback servers", () => {
  const asked = { ...REQUEST, dnsServers: ["127.0.0.1", "1.1.1.1"], dnsSearch: ["."], dnsOptions: ["rotate"] };
  assert.equal(etcFiles(asked).resolvConf, "nameserver 127.0.0.1\nnameserver 1.1.1.1\noptions rotate\n");
});

test("a container with an embedded DNS server uses only that, and tries dotless names as they are", () => {
  const own = { ...REQUEST, nameServer: "127.0.0.11" };
  assert.equal(etcFiles(own).resolvConf, "nameserver 127.0.0.11\nsearch lan example.com\noptions ndots:2\n");
  const asked = { ...own, dnsServers: ["1.1.1.1"], dnsSearch: ["."], dnsOptions: ["rotate"] };
  assert.equal(etcFiles(asked).resolvConf, "nameserver 127.0.0.11\noptions rotate ndots:0\n");
});

test("a container on the host network gets the host's files plus the service's additions", () => {
  const hostHostsFile = "127.0.0.1 localhost\n127.0.1.1 node1\n\n";
  const host = { ...REQUEST, hostname: "node1", addresses: [], hostHostsFile };
  const files = etcFiles({ ...host, hosts: ["10.0.0.7 db"] });
  assert.equal(files.hosts, "127.0.0.1 localhost\n127.0.1.1 node1\n10.0.0.7\tdb\n");
  assert.equal(files.resolvConf, REQUEST.hostResolvConf);
  // The host's loopback servers are reachable there.
  const asked = etcFiles({ ...host, dnsSearch: ["lab"] });
  assert.equal(asked.resolvConf, "nameserver 127.0.0.53\nnameserver 10.0.0.2\nsearch lab\noptions ndots:2\n");
});

test("lists at most three servers, the limit of the C library", () => {
  const dnsServers = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"];
  assert.equal(etcFiles({ ...REQUEST, dnsServers }).resolvConf.match(/nameserver/g)?.length, 3);
});

test("composing writes world-readable files and gives the task its identity", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-compose-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  chmodSync(dir, 0o700);
  const stub = join(dir, "stub.conf");
  const real = join(dir, "real.conf");
  writeFileSync(stub, "nameserver 127.0.0.53\n");
  writeFileSync(real, "nameserver 10.0.0.2\n");
  const hostsPath = join(dir, "machine-hosts");
  writeFileSync(hostsPath, "127.0.1.1 n1\n");
  const compose = createPreparer({ hostsPath, resolvConfPaths: [join(dir, "missing"), stub, real] });
  const request = (container: Partial<ContainerSpec>, onHostNetwork = false): Parameters<typeof compose>[0] => ({
    request: requestOf(
      normalizeTask({
        ...Task.create({ id: "t1", serviceName: "web", slot: 2 }),
        spec: {
          container: { ...ContainerSpec.create({ image: "web:1" }), ...container },
          limits: undefined,
          reservations: undefined,
          restart: undefined,
          placement: undefined,
          forceUpdate: 0,
          networks: [],
        },
      }),
      { hostname: "n1", platform: { architecture: "amd64", os: "linux" } },
    ),
    image: { id: "sha256:0", config: { config: { Cmd: ["/bin/true"] } }, layers: [] },
    cgroupParent: "/tsswarm",
    hostname: "h",
    dir,
    addresses: ["10.1.0.9/24"],
    onHostNetwork,
    hasNames: false,
  });

  const spec = await compose(request({}));
  assert.equal(readFileSync(join(dir, "resolv.conf"), "utf8"), "nameserver 10.0.0.2\n");
  assert.match(readFileSync(join(dir, "hosts"), "utf8"), /10\.1\.0\.9\th\n$/);
  assert.equal(statSync(join(dir, "hosts")).mode & 0o777, 0o644);
  assert.ok(spec.process.env.includes("TSSWARM_TASK_NAME=web.2.t1"));
  const [openFiles] = spec.process.rlimits ?? [];
  assert.equal(openFiles?.type, "RLIMIT_NOFILE");
  assert.equal(openFiles.soft, 1_024);
  assert.match(readFileSync("/proc/self/limits", "utf8"), new RegExp(`Max open files +\\S+ +${openFiles.hard} `));

  const onHost = createPreparer({ hostsPath, resolvConfPaths: [stub, real] });
  await onHost(request({}, true));
  assert.equal(readFileSync(join(dir, "resolv.conf"), "utf8"), "nameserver 127.0.0.53\n");
  assert.equal(readFileSync(join(dir, "hosts"), "utf8"), "127.0.1.1 n1\n");

  const bind = { ...Mount.create(), source: join(dir, "data"), target: "/data" };
  await assert.rejects(
    compose(request({ mounts: [bind] })),
    (error) => isSwarmError(error, "InvalidArgument") && /bind source path does not exist: .*data/.test(error.message),
  );
  await compose(request({ mounts: [{ ...bind, bindCreateSrc: true }] }));
  assert.ok(statSync(join(dir, "data")).isDirectory());
});
