// A fake cluster with the leader's backup worker, repositories in memory, and the CLI connected to its API.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type { TestContext } from "node:test";
import { daemonError } from "../../../deploy/client/errors.ts";
import { RepositoryActivity } from "../../../manager/features/volume-backups/repository/activity.ts";
import { type ControlDeps, createControl } from "../../../manager/control/create-control.ts";
import { BackupWorker } from "../../../manager/features/state-backup/worker.ts";
import { deployerControl } from "../../../manager/control/deployer/control.ts";
import { restrictReads } from "../../../manager/control/view/control.ts";
import { printSeriesTag, repositoryForRun } from "../../../manager/mechanisms/volumes/backups/series.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { BackupRepository, type RepositoryDamage } from "../../../proto/gen/backup-specs.ts";
import { VersionResponse } from "../../../proto/gen/local.ts";
import { NodeStatus_State, VolumeSupport } from "../../../proto/gen/objects.ts";
import { User, UserRole } from "../../../proto/gen/users.ts";
import { VolumeJobStatus_State } from "../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import { normalizeUser } from "../../../proto/model/users/user.ts";
import { withMarks } from "../../../proto/model/volume/damage.ts";
import { isFinished } from "../../../proto/model/volume/jobs.ts";
import type { NormalizedBackupState } from "../../../proto/model/volume/objects.ts";
import type { Repositories, StoredBackup } from "../../../proto/model/volume/repository.ts";
import { EpochCluster } from "./epoch-cluster.ts";
import { ManualClock } from "../time/manual-clock.ts";
import { LOCAL, clientOf } from "./network-control.ts";
import { type CommandOutcome, runCommand } from "../cli/run-command.ts";
import type { StallClock } from "../../../manager/operations/stall-clock.ts";
import { leaderDefaults } from "./leader-defaults.ts";
import { withoutTrashed } from "../../../manager/mechanisms/trash/backups.ts";

const ROUNDS_MAX = 2_000;

export class BackupCluster extends EpochCluster {
  /** The contents of the one repository, oldest first. */
  backups: StoredBackup[] = [];
  /** The repository calls so far, such as "forget data". */
  readonly calls: string[] = [];
  /** The error that each repository method throws. */
  readonly errors: Map<keyof Repositories, Error> = new Map();
  /** What a check would find. */
  damage: RepositoryDamage | undefined;
  isIndexSound = true;
  reportsCreation = true;
  streams: ControlDeps["streams"] = { connect: () => assert.fail("no stream is wanted here") };
  whilePruning: ((signal: AbortSignal) => Promise<void>) | undefined;
  readonly #clock = new ManualClock(this.nowMs);
  readonly #random = seededRandom(7);
  #term = new AbortController();
  #count = 0;

  /** It has the destination "disk". */
  static async open<T extends BackupCluster>(this: new () => T, t: TestContext): Promise<T> {
    const cluster = new this();
    for (const { id } of cluster.view.nodes.all()) cluster.setRestic(id, true);
    cluster.newLeader();
    t.after(() => cluster.#term.abort());
    const repository = BackupRepository.create({ url: "/backups" });
    await createControl(cluster.deps).addBackupDestination({ name: "disk", passphrase: "hush", repository }, LOCAL);
    return cluster;
  }

  get deps(): ControlDeps {
    return {
      ...leaderDefaults(this.termState),
      store: this.store,
      clock: this.#clock,
      random: this.#random,
      repositories: this.#repositories,
      members: () => [],
      rotateTokens: (rootCa) => rootCa,
      streams: this.streams,
    };
  }

  setRestic(id: string, restic: boolean): void {
    const volumeSupport = VolumeSupport.create({ btrfs: true, restic });
    this.changeNode(id, (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
  }

  override createdAtMsOf(id: string): number | undefined {
    return this.reportsCreation ? (this.view.volumes.get(id)?.createdAtMs ?? 1) : undefined;
  }

  override newLeader(stallClock?: StallClock): void {
    super.newLeader(stallClock);
    this.#term.abort();
    this.#term = new AbortController();
    void new BackupWorker({
      ...this.deps,
      repositoryActivity: this.termState.of(RepositoryActivity),
      repositories: this.#repositories,
      nodeId: "a",
    }).run(this.#term.signal);
  }

  /** Lets `ms` pass, and the passes and the worker do what they can. */
  async pass(ms = 0): Promise<void> {
    this.nowMs += ms;
    await this.#clock.advance(ms);
    for (let version = -1; version !== this.view.version;) {
      version = this.view.version;
      this.settle();
      await this.#clock.advance(0);
    }
  }

  /** The API of an admin, or of the deployer of `stack`. */
  controlOf(stack?: string): ReturnType<typeof clientOf> {
    const admin = createControl(this.deps);
    if (stack === undefined) return clientOf(admin);
    const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: [stack] as readonly string[] };
    const user = normalizeUser(User.fromPartial({ id: "u1", spec: { ...this.view.users.get("u1")?.spec, ...spec } }));
    return clientOf({ ...deployerControl(this.deps, user), watch: restrictReads(admin, this.deps, user).watch });
  }

  /** Runs `tsswarm volume ...` as an admin, or as the deployer of `stack`. Standard input holds a secret. */
  async cli(line: string, stack?: string): Promise<CommandOutcome> {
    const control = this.controlOf(stack);
    const ended: CommandOutcome[] = [];
    const running = runCommand(["volume", ...line.split(" ")], {
      control: {
        ...control,
        // Like a transport, this tells the leader's errors from a broken connection.
        async *maintainBackupDestination(...call) {
          try {
            yield* control.maintainBackupDestination(...call);
          } catch (error) {
            throw isSwarmError(error) ? daemonError(error.code, error.message) : error;
          }
        },
      },
      local: { version: () => Promise.resolve(VersionResponse.create({ version: VERSION })) },
      stdin: Readable.from([Buffer.from("hush\n")]),
      now: () => this.nowMs,
    });
    void running.then((outcome) => ended.push(outcome));
    for (let round = 0; round < ROUNDS_MAX && ended.length === 0; round += 1) await this.pass();
    await this.pass();
    return ended[0] ?? assert.fail(`volume ${line} does not end`);
  }

  async ok(line: string, stack?: string): Promise<string> {
    const { code, err, out } = await this.cli(line, stack);
    assert.equal(code, 0, err);
    return out;
  }

  async fails(line: string, message: RegExp, stack?: string): Promise<void> {
    const { code, err } = await this.cli(line, stack);
    assert.match(err, message);
    assert.equal(code, 1);
  }

  /** The backups that are not in the trash, oldest first. */
  get listed(): readonly StoredBackup[] {
    return withoutTrashed(this.view, this.view.backupDestinations.all()[0]?.id ?? "", this.backups);
  }

  /** Purges all of the trash, as an admin. */
  async purgeTrash(): Promise<void> {
    await this.controlOf().purgeTrash({ itemIds: this.view.trashItems.all().map(({ id }) => id) }, LOCAL);
    await this.pass();
  }

  state(volume: string): NormalizedBackupState {
    return this.view.backupStates.byVolume(volume)[0] ?? assert.fail(`${volume} has no backup state`);
  }

  /** Adds a backup to the repository, and returns its ID. By default, all the volume's schedules count it. */
  addBackup(values: Partial<StoredBackup>): string {
    const id = String((this.#count += 1))
      .padStart(8, "0")
      .padEnd(64, "f");
    const [state] = this.view.backupStates.byVolume(values.volume ?? "");
    const scheduleIds = state?.schedules.map((each) => each.id) ?? [];
    const series = state === undefined ? "own" : printSeriesTag({ owner: "own", origin: state.origin, scheduleIds });
    const clusterId = this.view.clusters.all()[0]?.id ?? "";
    const plain = { kind: "volume", volume: "", stack: "", node: "", clusterId, series } as const;
    const counts = { createdAtMs: this.nowMs + this.#count, sizeBytes: 5, entries: 1, capacityBytes: 0 };
    this.backups.push({ id, ...plain, ...counts, ...values });
    return id;
  }

  override step(): boolean {
    const job = this.view.volumeJobs.all().find((each) => {
      const works = this.view.nodes.get(each.nodeId)?.status.state === NodeStatus_State.READY;
      const isFaulty = this.silent.has(each.nodeId) || this.broken.has(each.nodeId);
      return each.work?.$case === "backup" && !isFinished(each) && works && !isFaulty;
    });
    if (job === undefined) return super.step();
    const stack = /^([a-z]+)_/.exec(job.volume)?.[1] ?? "";
    const state = this.view.backupStates.get(job.ownerId);
    const { repository } = this.view.backupDestinations.get(state?.destinationId ?? "") ?? {};
    const { series } = repositoryForRun(repository ?? BackupRepository.create(), state);
    const snapshotId = this.addBackup({ volume: job.volume, node: job.nodeId, stack, series });
    const status = { ...job.status, state: VolumeJobStatus_State.SUCCEEDED, snapshotId, totalBytes: 5 };
    this.commit((tx) => tx.volumeJobs.update({ ...job, status }));
    return true;
  }

  #call<T>(method: keyof Repositories, subject: string, result: () => T): Promise<T> {
    this.calls.push(`${method} ${subject}`.trim());
    const error = this.errors.get(method);
    return error === undefined ? Promise.resolve(result()) : Promise.reject(error);
  }

  readonly #repositories: Repositories = {
    connect: (repository) =>
      this.#call("connect", repository.url, () => ({ ...repository, password: "node-key", series: "own" })),
    removeKey: () => this.#call("removeKey", "", () => undefined),
    list: (repository, volume) =>
      this.#call("list", volume ?? "", () => ({
        backups: withMarks(repository, this.backups)
          .filter((each) => volume === undefined || each.volume === volume)
          .toReversed(),
        isTruncated: false,
      })),
    forget: (_repository, ids) =>
      this.#call("forget", this.backups.find(({ id }) => id === ids[0])?.volume ?? "", () => {
        const old = this.backups.filter(({ id }) => ids.includes(id));
        this.backups = this.backups.filter((each) => !old.includes(each));
      }),
    prune: (_repository, _extent, signal) =>
      this.#call("prune", "", () => undefined).then(() => this.whilePruning?.(signal)),
    isIndexSound: () => Promise.resolve(this.isIndexSound),
    repairIndex: () => this.#call("repairIndex", "", () => void (this.isIndexSound = true)),
    findDamage: (_repository, share) =>
      this.#call("findDamage", share ? `${share.part}/${share.parts}` : "", () => this.damage),
    unlock: (_repository, which) => this.#call("unlock", which, () => 1),
    storeState: ({ series }) =>
      this.#call("storeState", "", () => ({ id: this.addBackup({ kind: "cluster", series }), sizeBytes: 5 })),
    fetchBlob: () => assert.fail("the leader never fetches an image"),
    fetchState: () => assert.fail("the leader never fetches a state"),
  };
}
