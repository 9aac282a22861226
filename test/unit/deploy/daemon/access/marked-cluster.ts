// A manager whose state, history and events hold a marker (LEAK_...) in every place that viewers may not see. The stack
// "shop" has all of them, and belongs to the deployer "owner".

import { Readable } from "node:stream";
import { StreamFrame, type StreamOpen } from "../../../../../proto/gen/streams.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Alert, Webhook } from "../../../../../proto/gen/alerts.ts";
import { Certificate, Issuer, Issuer_Kind } from "../../../../../proto/gen/certificates.ts";
import { Attachment, NodeDescription, RegistryCredential, Service } from "../../../../../proto/gen/objects.ts";
import { RedisSetting } from "../../../../../proto/gen/redis.ts";
import { AcmeConfig, RouteConfig_Tls } from "../../../../../proto/gen/route-specs.ts";
import { Mount_Type, ServiceSpec, UpdateConfig_FailureAction } from "../../../../../proto/gen/specs.ts";
import { BackupState, VolumeRestore } from "../../../../../proto/gen/backups.ts";
import { VolumeJob } from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeMove } from "../../../../../proto/gen/volume-moves.ts";
import { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { logFields } from "../../../../../proto/model/task/log-driver.ts";
import { TaskState, isTerminal } from "../../../../../proto/model/task/state.ts";
import { withStatus } from "../../../../../proto/model/task/times.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { currentSettings } from "../../../../../manager/mechanisms/routing/certificates/origin.ts";
import type { ClusterControl } from "../../../../../manager/mechanisms/calls/cluster-control.ts";
import { type ControlDeps, createControl } from "../../../../../manager/control/create-control.ts";
import { authoredStore, withAuthors } from "../../../../../manager/mechanisms/calls/authors.ts";
import { KINDS } from "../../../../../manager/persistence/store/kinds.ts";
import { authorizeControl } from "../../../../../manager/control/authorize-control.ts";
import { FastCluster } from "../../../../sim/week/cluster.ts";
import { addNode } from "../../../../support/manager/cluster-state.ts";
import { MemorySink } from "../../../../support/agent/memory-sink.ts";
import { createTestUser } from "../../../../support/manager/users.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

export type Role = "viewer" | "limited" | "other" | "owner" | "admin";

export interface MarkedCluster {
  readonly cluster: FastCluster;
  readonly control: ClusterControl;
  readonly redis: MemorySink;
  readonly as: Readonly<Record<Role, CallContext>>;
  /** A time at which the first release of the stack was running. */
  readonly earlierMs: number;
}

const list = <T>(...items: readonly T[]): readonly T[] => items;

class FailingRedis extends MemorySink {
  override read(): never {
    throw new SwarmError("Unavailable", "Redis at LEAK_redis_error:6379: no response");
  }
}

function markedSpec(name: string, release: number): ServiceSpec {
  const mark = (place: string): string => `LEAK_${place}${release}`;
  return ServiceSpec.create({
    name,
    labels: { team: "checkout" },
    dockerForm: JSON.stringify({ edits: [[["Annotation"], 0, mark("form")]] }),
    update: { failureAction: UpdateConfig_FailureAction.PAUSE },
    task: {
      networks: list({ target: "shop_back" }),
      container: {
        image: `web:${release}`,
        command: list(mark("command")),
        args: list("--password", mark("args")),
        env: list(`PASSWORD=${mark("env")}`, `CERT=line\n${mark("lines")}`),
        healthcheck: { test: list("CMD-SHELL", mark("check")) },
        configs: list({ name: "shop_settings" }),
        mounts: list({ type: Mount_Type.VOLUME, target: "/data", volumeOptions: nfs(mark("volume")) }),
        ...logFields({ driver: "syslog", options: { tag: mark("log") } }),
      },
    },
  });
}

/** A node also reports a removed service, and a volume that has no record yet. */
function nodeAnswer({ kind }: StreamOpen): StreamFrame {
  const named = (...names: readonly string[]) => list(...names.map((name) => ({ name })));
  if (kind?.$case === "volumes")
    return StreamFrame.create({ frame: { $case: "volumes", value: { volumes: named("shop_new", "blog_new") } } });
  if (kind?.$case !== "figures") throw new SwarmError("Unavailable", "the node is not connected");
  const value = { services: named("shop_web", "shop_old", "blog_web", "blog_old"), tasks: named("shop_web.1") };
  return StreamFrame.create({ frame: { $case: "figures", value } });
}

function nfs(password: string): Record<string, string> {
  return { type: "nfs", device: ":/data", o: `addr=192.0.2.9,password=${password}` };
}

export async function markedCluster(): Promise<MarkedCluster> {
  const cluster = await FastCluster.open();
  const { clock, random, store } = cluster;
  const redis = new FailingRedis();
  const deps: ControlDeps = {
    ...leaderDefaults(),
    clock,
    random,
    redis,
    store: authoredStore(store, "n1"),
    userAuthority: new UserAuthority({ clock, random }),
    members: () => [],
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: (_node, { open }) => Readable.from([nodeAnswer(open)]) },
  };
  const control = withAuthors(authorizeControl(createControl(deps), deps));
  await addNode(store, "n1", { description: NodeDescription.create({ hostname: "m1", engineVersion: VERSION }) });
  const as = {
    viewer: (await createTestUser(control, { name: "viewer", role: "viewer" })).context,
    limited: (await createTestUser(control, { name: "limited", role: "viewer", stacks: ["blog"] })).context,
    other: (await createTestUser(control, { name: "other", role: "deployer", stacks: ["blog"] })).context,
    owner: (await createTestUser(control, { name: "owner", role: "deployer", stacks: ["shop"] })).context,
    admin: (await createTestUser(control, { name: "admin", role: "admin" })).context,
  };
  await markCluster(cluster);
  const task = { container: { image: "blog:1" } };
  for (const spec of [
    { name: "blog_web", task, labels: { "com.docker.stack.namespace": "blog" } },
    { name: "mailer", task, endpoint: { ports: list({ targetPort: 25, publishedPort: 2525 }) } },
  ])
    await control.createService({ spec: ServiceSpec.create(spec) }, as.admin);
  const deploy = async (release: number): Promise<void> => {
    const stack = StackSpec.create({
      name: "shop",
      networks: list({ name: "shop_back" }),
      secrets: list({ name: "shop_key", data: Buffer.from("never shown") }),
      configs: list({ name: "shop_settings", data: Buffer.from("LEAK_config") }),
      services: list({ spec: markedSpec("shop_web", release) }),
    });
    await collectPages(
      control.deployStack(stackMessages(stack, { noRollback: true, source: Buffer.from("LEAK_stack_file") }), as.admin),
    );
  };
  await deploy(1);
  await cluster.live(60_000);
  const earlierMs = clock.now() - 1_000;
  await deploy(2);
  await failNewTask(cluster);
  await markRoute(cluster);
  await cluster.live(60_000);
  await markVolumes(cluster);
  return { cluster, control, redis, as, earlierMs };
}

function markCluster({ store }: FastCluster): Promise<void> {
  return store.update((tx) => {
    for (const { rootCa, spec, ...rest } of tx.clusters.all())
      tx.clusters.update({
        ...rest,
        autolock: { key: "LEAK_unlock_key", generation: 1 },
        rootCa: {
          ...rootCa,
          caCertPem: Buffer.from(tx.userCas.all()[0]?.certPem ?? ""),
          joinTokenWorker: "LEAK_worker_token",
          joinTokenManager: "LEAK_manager_token",
        },
        spec: { ...spec, defaultLog: { driver: "syslog", options: { tag: "LEAK_default_log" } } },
      });
    tx.webhooks.create(KINDS.webhook.normalize(Webhook.create({ id: "w", origin: "https://LEAK_webhook" })));
    tx.alerts.create(KINDS.alert.normalize(Alert.create({ id: "a", objectType: "node", reason: "LEAK_alert" })));
    tx.issuers.create(KINDS.issuer.normalize(Issuer.create({ id: "i", kind: Issuer_Kind.INTERNAL, key: "LEAK_ca" })));
    tx.redisSettings.create(KINDS.redisSetting.normalize(RedisSetting.create({ id: "r", address: "LEAK_redis" })));
    const login = RegistryCredential.create({ id: "l", spec: { registry: "LEAK_registry", username: "LEAK_login" } });
    tx.registryCredentials.create(KINDS.registryCredential.normalize(login));
    const attachment = Attachment.create({ id: "t", nodeId: "n1", names: list("LEAK_attached") });
    tx.attachments.create(KINDS.attachment.normalize(attachment));
  });
}

/** Only the label says whose a volume is. */
function markVolumes({ store }: FastCluster): Promise<void> {
  return store.update((tx) => {
    for (const [volume, stack, mark] of [
      ["shop_data", "shop", "LEAK_own"],
      ["shop_audit", "", "LEAK_other"],
    ] as const) {
      const of = (kind: string) => ({ id: `${volume}-${kind}`, volume, nodeId: "n1", error: `${mark}_${kind}` });
      const [job, move] = [
        { ...of("job"), status: of("job") },
        { ...of("move"), volumes: list(volume) },
      ];
      tx.volumes.create(KINDS.volume.normalize(VolumeCopy.create({ ...of("copy"), name: volume, stack })));
      tx.volumeJobs.create(KINDS.volumeJob.normalize(VolumeJob.create(job)));
      tx.volumeMoves.create(KINDS.volumeMove.normalize(VolumeMove.create(move)));
      tx.volumeRestores.create(KINDS.volumeRestore.normalize(VolumeRestore.create(of("restore"))));
      tx.backupStates.create(KINDS.backupState.normalize(BackupState.create(of("backup"))));
      const secret = BackupState.create({ ...of("private"), error: "LEAK_other_backup", isErrorPrivate: true });
      tx.backupStates.create(KINDS.backupState.normalize(secret));
    }
  });
}

/** Not even an admin may see the keys. */
function markRoute({ store }: FastCluster): Promise<void> {
  return store.update((tx) => {
    const acme = AcmeConfig.create({ agreeTos: true, directoryUrl: "https://ca.test/LEAK_directory" });
    for (const each of tx.clusters.all()) tx.clusters.update({ ...each, spec: { ...each.spec, acme } });
    const mode = { $case: "replicated", value: { replicas: 0 } } as const;
    const labels = { "com.docker.stack.namespace": "shop" };
    const spec = { name: "site", labels, mode, routes: { routes: list({ hosts: list("site.test"), port: 80 }) } };
    tx.services.create(KINDS.service.normalize(Service.create({ id: "site", spec })));
    for (const kind of [Issuer_Kind.ACME, Issuer_Kind.BINDING])
      tx.issuers.create(KINDS.issuer.normalize(Issuer.create({ id: `i${kind}`, kind, key: "LEAK_account_key" })));
    const certificate = Certificate.create({
      id: "c",
      host: "site.test",
      source: RouteConfig_Tls.ACME,
      keyPem: "LEAK_certificate_key",
      order: { keyPem: "LEAK_order_key" },
      failure: {
        message: "the CA refused the order: LEAK_refusal",
        settings: currentSettings(tx, RouteConfig_Tls.ACME),
      },
    });
    tx.certificates.create(KINDS.certificate.normalize(certificate));
  });
}

/** The passes copy the error into the update's status and the deployment. */
async function failNewTask(cluster: FastCluster): Promise<void> {
  const { store } = cluster;
  for (;;) {
    await cluster.live(1_000);
    const task = store
      .view()
      .tasks.all()
      .find(({ spec }) => spec.container.image === "web:2");
    if (task === undefined || task.status.state < TaskState.STARTING || isTerminal(task.status.state)) continue;
    const status = {
      ...task.status,
      state: TaskState.FAILED,
      error: "task: unhealthy container: LEAK_health.",
      why: because("unhealthy"),
    };
    return store.update((tx) => tx.tasks.update(withStatus(task, { ...status, atMs: tx.atMs }, tx.atMs)));
  }
}
