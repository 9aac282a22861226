// A fake cluster on which every kind of long operation can start through the real handlers, passes and drivers. Once it
// is open, its nodes report nothing, so whatever has started stays in progress.

import { createControl } from "../../../../manager/control/create-control.ts";
import { rebootDriver } from "../../../../manager/features/maintenance/reboot/driver.ts";
import { type RebootDeps, startReboot } from "../../../../manager/features/maintenance/reboot/start.ts";
import type { Leader } from "../../../../manager/features/maintenance/run.ts";
import { ManagerReplacer } from "../../../../manager/lifecycle/membership/replacement/replacer.ts";
import { authoredStore, withAuthors } from "../../../../manager/mechanisms/calls/authors.ts";
import { createRoot } from "../../../../manager/mechanisms/ca/authority.ts";
import { prepareRotation } from "../../../../manager/mechanisms/ca/rotation.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import { HostReport } from "../../../../proto/gen/maintenance.ts";
import { VolumeSupport } from "../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { Workloads } from "../../../../proto/gen/streams.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedCluster } from "../../../../proto/model/objects.ts";
import { BackupCluster } from "../../../support/clusters/backup-cluster.ts";
import { replicated } from "../../../support/clusters/epoch-cluster.ts";
import { OLD, packageOf } from "../../../support/clusters/fake-host.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { local } from "../../../support/clusters/volume-cluster.ts";
import { whatIfDeps } from "../../../support/clusters/whatif.ts";
import { CATALOG } from "../../../../manager/features/catalog.ts";
import type { ClusterControl } from "../../../../manager/mechanisms/calls/cluster-control.ts";

/** Two sets of subjects that have nothing in common. The volume's service is stopped, and "web" runs on `spare`. */
export const SIDES = {
  one: { name: "one", home: "a", replica: "b", target: "c", spare: "d" },
  two: { name: "two", home: "e", replica: "f", target: "g", spare: "h" },
} as const;
export type Side = (typeof SIDES)[keyof typeof SIDES];

const MANAGERS = ["m1", "m2", "m3"];
const ROOT = await createRoot({ clock: systemClock, random: seededRandom(1) });

export class OperationsCluster extends BackupCluster {
  readonly #random = seededRandom(3);
  readonly #clock = { ...systemClock, now: () => this.nowMs, monotonicMs: () => this.nowMs };

  readonly #reboots: () => RebootDeps = () => ({
    store: authoredStore(this.store, "m1"),
    random: this.#random,
    leaderId: "m1",
    operations: CATALOG.operations,
    whatIf: whatIfDeps(this),
    workloadsOf: () => Promise.resolve(Workloads.create()),
  });

  readonly control: ClusterControl = withAuthors({
    ...createControl({
      ...this.deps,
      store: authoredStore(this.store, "m1"),
      leaderId: "m1",
      clock: this.#clock,
      prepareRotation: (current, request) =>
        prepareRotation({ clock: systemClock, random: this.#random }, current, request),
    }),
    startReboot: (request, { signal }) => startReboot(this.#reboots(), request, signal),
  } satisfies ClusterControl);

  /** `plain` lists the sides whose volume has no size. Each volume has a backup. */
  static async start(
    plain: readonly Side[] = [],
    { level }: { readonly level?: number } = {},
  ): Promise<OperationsCluster> {
    const cluster = new OperationsCluster();
    if (level !== undefined) cluster.#holdAt(level);
    for (const id of ["d", "e", "f", "g", "h", ...MANAGERS]) cluster.addNode(id);
    for (const { id } of cluster.view.nodes.all()) cluster.#equip(id);
    const root = { caCertPem: Buffer.from(ROOT.certPem), caKeyPem: Buffer.from(ROOT.keyPem), caDigest: ROOT.caDigest };
    cluster.patch({ rootCa: { ...theCluster(cluster.view).rootCa, ...root } });
    const repository = BackupRepository.create({ url: "/backups" });
    await cluster.control.addBackupDestination({ name: "disk", passphrase: "hush", repository }, LOCAL);
    for (const side of Object.values(SIDES)) cluster.#populate(side, plain.includes(side));
    return cluster;
  }

  patch(change: Partial<NormalizedCluster>): void {
    this.commit((tx) => tx.clusters.update({ ...theCluster(tx), ...change }));
  }

  /** Runs the passes and the reboot driver, but not the nodes. */
  async lead(): Promise<void> {
    while (this.run());
    const leader: Leader = {
      members: () => this.#members(),
      stallClock: this.stallClock,
      hasSession: () => true,
      problems: () => [],
      networkProblems: () => [],
      healthyForMs: () => Infinity,
      handOver: () => true,
    };
    const driver = rebootDriver(this.#reboots());
    // The first call computes the prediction that the second uses.
    for (let call = 0; call < 2; call += 1)
      await driver((decide) => this.store.update((tx) => decide({ tx, leader })), LOCAL.signal);
  }

  /** Manager m3 dies, and stays away for longer than the policy allows. */
  async loseManager(): Promise<void> {
    const managers = { count: 3, constraints: ["node.labels.spare==true"], replaceAfterMs: 1 };
    this.patch({ spec: { ...theCluster(this.view).spec, managers } });
    this.lose("m3");
    const log = { members: () => this.#members(), readBarrier: async () => {}, removeMember: async () => {} };
    const options = {
      stallClock: this.stallClock,
      store: this.store,
      log,
      clock: this.#clock,
      logger: silentLogger,
      operations: CATALOG.operations,
    };
    for (const ms of [0, 1]) {
      this.nowMs += ms;
      await new ManagerReplacer(options).step(LOCAL.signal);
    }
  }

  /** As beside older managers. An update cannot lower the level, so the cluster object is created again. */
  #holdAt(level: number): void {
    const cluster = theCluster(this.view);
    this.commit((tx) => tx.clusters.remove(cluster.id));
    this.commit((tx) => tx.clusters.create({ ...cluster, needsLevel: level, migratedLevel: undefined }));
    this.store.attach(this.proposer, {
      rejection: (feature) => (feature.level > level ? `${feature.what} needs newer managers` : undefined),
    });
  }

  #members(): ReturnType<Leader["members"]> {
    return MANAGERS.map((nodeId, at) => ({
      nodeId,
      raftId: at + 1,
      addr: nodeId,
      isSelf: at === 0,
      isLeader: at === 0,
      isLearner: false,
      isCaughtUp: true,
      isDiskFull: false,
      reachable: !isDown(this.view.nodes.get(nodeId)),
      program: undefined,
    }));
  }

  #equip(id: string): void {
    const side = Object.values(SIDES).find(({ home, replica, target }) =>
      [home, replica, target].includes(id as never),
    );
    const role = MANAGERS.includes(id) ? NodeRole.MANAGER : NodeRole.WORKER;
    const labels = { side: side?.name ?? "", spare: String(id === "d" || id === "h") };
    const volumeSupport = VolumeSupport.create({ btrfs: true, restic: true, rsync: true });
    const host = { bootId: "0", hasSystemd: true, hasPackage: true, installed: packageOf(OLD).info };
    this.changeNode(id, (node) => ({
      ...node,
      role,
      spec: { ...node.spec, role, labels },
      description: { ...node.description, engineVersion: VERSION, volumeSupport },
      host: HostReport.create(host),
    }));
  }

  #populate({ name, spare }: Side, isPlain: boolean): void {
    this.start(`web-${name}`, [], { constraints: [`node.id==${spare}`] });
    this.start(`db-${name}`, [isPlain ? local(name) : replicated(name, { replicas: "3" })], {
      constraints: [`node.labels.side==${name}`],
    });
    this.scale(`db-${name}`, 0);
    this.settle();
    this.addBackup({ volume: name });
  }
}
