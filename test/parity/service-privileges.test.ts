// A service gains or loses privileges only when the user says so: in stack files, in updates through Docker's API and
// with the CLI's flags.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Cluster } from "../../proto/gen/objects.ts";
import { normalizeCluster } from "../../proto/model/objects.ts";
import { NamespaceMode } from "../../proto/gen/specs.ts";
import { specDifferences } from "../../proto/model/service/spec-diff.ts";
import { type Requests, ServiceCluster, created } from "./support/service-front-ends.ts";

const PROFILE = { defaultAction: "SCMP_ACT_ALLOW", syscalls: [{ names: ["mkdir"], action: "SCMP_ACT_ERRNO" }] };
const directory = mkdtempSync(join(tmpdir(), "tsswarm-privileges-"));
const profilePath = join(directory, "profile.json");
writeFileSync(profilePath, JSON.stringify(PROFILE, null, 2));
after(() => rmSync(directory, { recursive: true }));

const KEYS = {
  privileged: true,
  devices: ["/dev/fuse"],
  pid: "host",
  ipc: "host",
  security_opt: ["seccomp=unconfined", "apparmor=unconfined"],
};
const NAMES = ["privileged", "devices", "pid", "ipc", "seccomp", "apparmor"];
const IGNORE = `--ignore=${NAMES.join()},userns`;
const FLAGS = ["--privileged", "--device=/dev/fuse", "--pid=host", "--ipc=host", "--shm-size=1g"];

const BIND = { type: "bind", source: "/a", target: "/a", read_only: true };
const WITH_OPTIONS = { tmpfs: ["/tmp:exec"], volumes: [{ ...BIND, bind: { recursive: "writable" } }] };
const WITHOUT_OPTIONS = { tmpfs: ["/tmp"], volumes: [BIND] };

async function redeploy(cluster: ServiceCluster, requests: Requests) {
  cluster.finish();
  await cluster.submitStack(requests);
  cluster.finish();
  return cluster.spec.task.container;
}

test("without --allow, privileged keys need --ignore, and are then not read", async () => {
  const cluster = await ServiceCluster.start();
  const stack = { ...KEYS, devices: ["not a device"], security_opt: ["seccomp=missing.json", "apparmor:unconfined"] };
  await assert.rejects(cluster.create("stack", { stack }), new RegExp(`add --ignore ${NAMES.toSorted().join()}\\b`));
  assert.deepEqual(await cluster.create("stack", { stack, stackFlags: [IGNORE] }), await created("stack", {}));
  for (const name of NAMES)
    assert.match(cluster.warnings, new RegExp(`${name} is ignored: deploy with --allow ${name} `));
});

test("--allow applies only the keys that it names", async () => {
  const stackFlags = ["--allow", "pid,devices", IGNORE];
  const spec = await created("stack", { stack: KEYS, stackFlags });
  assert.deepEqual(spec, await created("cli", { cli: ["--pid=host", "--device=/dev/fuse"] }));
  await assert.rejects(created("stack", { stackFlags: ["--allow", "all"] }), /it must be one of privileged, devices/);
});

test("a later deploy without --allow fails, and one without the keys removes the privileges", async () => {
  const cluster = await ServiceCluster.start();
  const spec = await cluster.create("stack", { stack: KEYS, stackFlags: NAMES.map((name) => `--allow=${name}`) });
  await assert.rejects(
    redeploy(cluster, { stack: KEYS, stackFlags: ["--allow=pid,ipc", IGNORE] }),
    /service shop_web would lose privileged, devices, seccomp, apparmor: add --allow privileged,devices,seccomp,apparmor/,
  );
  assert.deepEqual(cluster.spec, spec);
  assert.deepEqual(await redeploy(cluster, {}), (await created("stack", {})).task.container);
});

test("a redeploy applies shm_size and mount options, with or without --allow", async () => {
  for (const stackFlags of [[], ["--allow=shm_size,mount_options"]]) {
    const cluster = await ServiceCluster.start();
    await cluster.create("stack", { stack: WITHOUT_OPTIONS });
    const { mounts, shmBytes } = await redeploy(cluster, { stack: { ...WITH_OPTIONS, shm_size: "1m" }, stackFlags });
    assert.equal(shmBytes, 2 ** 20);
    assert.deepEqual(
      mounts.map((each) => each.bindReadOnlyNonRecursive || each.tmpfsOptions.join()),
      [true, "exec"],
    );
  }
});

test("a create through Docker's API rejects the settings that it only shows", async () => {
  const cluster = await ServiceCluster.start();
  const ContainerSpec = {
    Privileged: true,
    Devices: ["/dev/fuse"],
    PidMode: "host",
    IpcMode: "host",
    ShmSize: 1,
    UsernsMode: "private",
    AppArmorProfile: "strict",
  };
  await assert.rejects(
    cluster.create("api", { api: { TaskTemplate: { ContainerSpec } } }),
    new RegExp(`cannot set ${Object.keys(ContainerSpec).join(", ")} .*tsswarm service update`),
  );
});

test("a seccomp profile is stored as the same text by all front ends, and plans abbreviate it", async () => {
  const Seccomp = { Mode: "custom", Profile: Buffer.from(JSON.stringify(PROFILE)).toString("base64") };
  const requests = {
    cli: [`--security-opt=seccomp=${profilePath}`, "--security-opt=no-new-privileges"],
    api: { TaskTemplate: { ContainerSpec: { Privileges: { Seccomp, NoNewPrivileges: true } } } },
    stack: { security_opt: [`seccomp:${profilePath}`, "no-new-privileges"] },
    stackFlags: [`--allow=seccomp,fs.read=${directory}`],
  };
  const spec = await created("cli", requests);
  assert.deepEqual(JSON.parse(spec.task.container.seccomp), PROFILE);
  assert.deepEqual(await created("api", requests), spec);
  assert.deepEqual(await created("stack", requests), spec);
  assert.ok(specDifferences(undefined, spec).includes("+ task.container.seccomp: custom (93 characters)"));
  await assert.rejects(created("cli", { cli: [`--security-opt=seccomp=${import.meta.filename}`] }), /not valid JSON/);
});

test("an update through Docker's API keeps the settings that its version does not have", async () => {
  const cluster = await ServiceCluster.start();
  const { container } = (await cluster.create("cli", { cli: [...FLAGS, "--security-opt=seccomp=unconfined"] })).task;
  const api = { TaskTemplate: { ContainerSpec: { Env: ["A=1"] } } };
  await cluster.updateThroughApi({ api }, 43);
  assert.deepEqual(cluster.spec.task.container, { ...container, env: ["A=1"] });
  await cluster.updateThroughApi({ api }, 44);
  assert.deepEqual(cluster.spec.task.container, { ...container, env: ["A=1"], seccomp: "" });
});

test("service update changes and removes each setting", async () => {
  const cli = [...FLAGS, "--device=/dev/a:/dev/b", "--security-opt=seccomp=unconfined"];
  const changed = await created("cli", { cli, cliUpdate: ["--device-add=/dev/c:/dev/b:r", "--ipc=none"] });
  assert.deepEqual(changed.task.container.devices, ["/dev/fuse:/dev/fuse:rwm", "/dev/c:/dev/b:r"]);
  assert.equal(changed.task.container.ipcMode, NamespaceMode.NONE);
  const cliUpdate = [
    ...["--privileged=false", "--pid=private", "--ipc=private", "--shm-size=0"],
    ...["--device-rm=/dev/fuse", "--device-rm=/dev/b", "--security-opt=seccomp=builtin"],
  ];
  assert.deepEqual(await created("cli", { cli, cliUpdate }), await created("cli", {}));
});

test("a named AppArmor profile keeps tasks off earlier releases, which are unconfined", async () => {
  const named = await created("cli", { cli: ["--security-opt=apparmor=strict"] });
  const stack = { security_opt: ["apparmor:strict"] };
  assert.deepEqual(await created("stack", { stack, stackFlags: ["--allow=apparmor"] }), named);
});

test("only a client that knows an AppArmor setting removes it", async () => {
  for (const [profile, afterNewApi] of [
    ["strict", "strict"],
    ["unconfined", ""],
  ]) {
    const cluster = await ServiceCluster.start();
    const cli = [`--security-opt=apparmor=${profile}`];
    await cluster.create("cli", { cli });
    await cluster.updateThroughApi({}, 43);
    assert.equal(cluster.spec.task.container.apparmor, profile);
    await cluster.updateThroughApi({}, 44);
    assert.equal(cluster.spec.task.container.apparmor, afterNewApi);
    const cliUpdate = ["--security-opt=apparmor=builtin"];
    assert.deepEqual(await created("cli", { cli, cliUpdate }), await created("cli", {}));
  }
});

test("every front end accepts disabled SELinux labels and Docker's default AppArmor profile", async () => {
  const options = ["label=disable", "label:disable", "apparmor=docker-default"];
  const Privileges = { SELinuxContext: { Disable: true }, AppArmor: { Mode: "default" } };
  const requests = {
    cli: options.map((option) => `--security-opt=${option}`),
    api: { TaskTemplate: { ContainerSpec: { Privileges } } },
    stack: { security_opt: options },
  };
  for (const frontEnd of ["cli", "api", "stack"] as const)
    assert.deepEqual(await created(frontEnd, requests), await created(frontEnd, {}));
});

test("userns_mode applies at once if private, and only when allowed if host", async () => {
  const mode = async (requests: Requests) => (await created("stack", requests)).task.container.usernsMode;
  assert.equal(await mode({ stack: { userns_mode: "private" } }), "private");
  assert.equal(await mode({ stack: { userns_mode: "host" }, stackFlags: [IGNORE] }), "");
  assert.equal(await mode({ stack: { userns_mode: "host" }, stackFlags: ["--allow=userns"] }), "host");
  const cluster = await ServiceCluster.start();
  await cluster.create("stack", { stack: { userns_mode: "keep-id" }, stackFlags: [IGNORE] });
  assert.match(cluster.warnings, /userns_mode is ignored: it must be "private" or "host"/);
});

test("a user namespace excludes privileges that need the host's", async () => {
  await assert.rejects(
    created("cli", { cli: ["--userns=private", "--privileged", "--pid=host"] }),
    /--privileged and --pid host cannot be used in a user namespace: remove them, or use --userns host/,
  );
  const cluster = await ServiceCluster.start();
  cluster.fake.createNetwork("host", { driver: "host" });
  await assert.rejects(
    cluster.run(["service", "create", "-d", "--userns=private", "--network=host", "web:1"]),
    /--network host cannot be used in a user namespace/,
  );
});

test("a stack's service leaves its user namespace only when allowed, or confirmed", async () => {
  const cluster = await ServiceCluster.start();
  cluster.fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", needsLevel: 3 }))));
  cluster.fake.changeNode("n1", (node) => ({
    ...node,
    description: { ...node.description, engineVersion: "0.3.0", userNamespaces: true },
  }));
  const [confined, host] = [{ userns_mode: "private" }, { userns_mode: "host" }];
  await cluster.create("stack", { stack: confined });
  assert.equal((await redeploy(cluster, { stack: host, stackFlags: [IGNORE] })).usernsMode, "private");
  assert.match(cluster.warnings, /userns is ignored: deploy with --allow userns/);
  assert.equal((await redeploy(cluster, { stack: host, stackFlags: ["--allow=userns"] })).usernsMode, "host");
  await assert.rejects(
    redeploy(cluster, { stack: host, stackFlags: [IGNORE] }),
    /would lose userns: add --allow userns/,
  );
  await redeploy(cluster, { stack: confined });
  await assert.rejects(redeploy(cluster, {}), /shop_web loses its user namespace.* userns_mode: private[^]*--yes/);
  assert.equal(cluster.spec.task.container.usernsMode, "private");
  assert.equal((await redeploy(cluster, { stackFlags: ["--yes"] })).usernsMode, "");
});

test("an update through Docker's API keeps the user namespace, and --userns default removes it", async () => {
  const cluster = await ServiceCluster.start();
  const cli = ["--userns=private"];
  await cluster.create("cli", { cli });
  await cluster.updateThroughApi({ api: { TaskTemplate: { ContainerSpec: { Env: ["A=1"] } } } }, 44);
  assert.equal(cluster.spec.task.container.usernsMode, "private");
  assert.equal((await created("cli", { cli, cliUpdate: ["--userns=default"] })).task.container.usernsMode, "");
});
