// The calls that the CLI's commands make, for one user and one stack. Each returns once the cluster is at rest, and
// throws a SwarmError if it is rejected or fails.

import assert from "node:assert/strict";
import { confirmingLosses } from "../../../../../../deploy/client/operations/confirm-losses.ts";
import { preconditionError } from "../../../../../../proto/base/errors.ts";
import { BackupSchedule } from "../../../../../../proto/gen/backup-specs.ts";
import type { VolumeRestore } from "../../../../../../proto/gen/backups.ts";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { ExportReleaseRequest } from "../../../../../../proto/gen/releases.ts";
import { type FilesChange, MountedImage } from "../../../../../../proto/gen/specs.ts";
import { SetStackVariablesRequest } from "../../../../../../proto/gen/stack-variables.ts";
import { type DeployOptions, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { RestoreTrashRequest, type TrashRow } from "../../../../../../proto/gen/trash-control.ts";
import { FILES_ENTRY } from "../../../../../../proto/model/image/project-files.ts";
import type { NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { DeploymentState, STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { DIRECTORY_LABEL } from "../../../../../../proto/model/volume/directory.ts";
import type { CallContext } from "../../../../../../proto/rpc/caller.ts";
import { collectPages } from "../../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../../proto/rpc/stack-messages.ts";
import { deploymentOf } from "../../../../../../manager/lifecycle/stacks/deployments.ts";
import { withImage } from "../../../../../support/clusters/rewind-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import type { UndoCluster } from "./undo-cluster.ts";

export const BACKUP_EVERY_MS: number = 6 * 3_600_000;
/** More backups than a run makes, so that none expires by itself. */
const KEEP = 99;
const AGREE = { confirm: () => Promise.resolve() };

export interface Files {
  readonly keep?: number;
  readonly filesChange?: FilesChange;
}

export class Calls {
  readonly cluster: UndoCluster;
  readonly stack: string;
  readonly as: CallContext;

  constructor(cluster: UndoCluster, stack: string, as: CallContext) {
    this.cluster = cluster;
    this.stack = stack;
    this.as = as;
  }

  get services(): readonly NormalizedServiceSpec[] {
    const specs = this.cluster.view.services.all().map(({ spec }) => spec);
    return specs.filter(({ labels }) => labels[STACK_LABEL] === this.stack);
  }

  get volumes(): readonly string[] {
    const names = this.cluster.view.volumes.all().map(({ name }) => name);
    return [...new Set(names.filter((name) => name.startsWith(`${this.stack}_`)))];
  }

  /** A value that differs from all earlier ones. */
  get unique(): string {
    return `v${this.cluster.view.version}`;
  }

  /** Deploys a new release of a database with a replica and backups, and of a site with a directory. */
  up({ filesChange, keep = KEEP }: Files = {}, options: Partial<DeployOptions> = {}): Promise<void> {
    const { stack, unique } = this;
    const volumeLabels = { [STACK_LABEL]: stack };
    const data = local(`${stack}_data`, { volumeLabels, volumeOptions: { size: "1G", replicas: "2" } });
    const files = { stack, path: "./site", content: String(filesChange?.atMs ?? 0) };
    const site = local(`${stack}_site`, {
      filesChange,
      volumeLabels: { ...volumeLabels, [DIRECTORY_LABEL]: files.path },
      volumeSeed: MountedImage.create({ files, subpath: FILES_ENTRY, digest: `sha256:${"0".repeat(64)}` }),
    });
    const schedule = { volume: data.source, destination: "disk", cron: "0 */6 * * *", keep: { last: keep } };
    const backups = { schedules: [BackupSchedule.create(schedule)] };
    const db = specOf(`${stack}_db`, [data], { backups, scrub: { command: ["scrub"], timeoutMs: 0 } });
    const specs = [withImage(db, `db:${unique}`), withImage(specOf(`${stack}_web`, [site]), `web:${unique}`)];
    const services = specs.map((spec) => ({ spec, dependsOn: [], preDeploy: false }));
    return this.deploy({ ...StackSpec.create({ name: stack }), services }, options);
  }

  async deploy(stack: StackSpec, options: Partial<DeployOptions>): Promise<void> {
    const { as, cluster } = this;
    const { revision } = await cluster.api.getStackVariables({ stack: this.stack, from: "" }, as);
    const all = { ...options, prune: true, variables: { revision, variables: undefined } };
    const send = (more: Partial<DeployOptions>) =>
      collectPages(cluster.api.deployStack(stackMessages(stack, { ...all, ...more }), as));
    await cluster.complete(send({ dryRun: true }).then(({ dataChanges }) => send({ dataChanges })));
    const deployment = deploymentOf(cluster.view, { stack: this.stack, requestId: "" }) ?? assert.fail();
    assert.equal(deployment.state, DeploymentState.COMPLETE, JSON.stringify(deployment));
  }

  /** Deploys an earlier release, or a stack from the trash. */
  async export(request: Partial<ExportReleaseRequest>): Promise<[StackSpec, Partial<DeployOptions>]> {
    const { as, cluster, stack } = this;
    const pages = cluster.api.exportRelease({ ...ExportReleaseRequest.create({ stack }), ...request }, as);
    const { configs, networks, redeploy, secrets, services } = await collectPages(pages);
    return [{ ...StackSpec.create({ name: stack }), configs, networks, secrets, services }, { redeploy }];
  }

  confirmed(call: (confirmedLosses: string | undefined) => Promise<unknown>): Promise<unknown> {
    return this.cluster.complete(confirmingLosses(AGREE, call));
  }

  removeStack(expire = false): Promise<unknown> {
    const { as, cluster, stack } = this;
    return this.confirmed((confirmedLosses) =>
      cluster.api.removeStack({ stack, expire, confirmedLosses, requestId: "" }, as),
    );
  }

  removeService(ref: string): Promise<unknown> {
    return this.confirmed((confirmedLosses) => this.cluster.api.removeService({ ref, confirmedLosses }, this.as));
  }

  removeVolume(name: string): Promise<unknown> {
    return this.cluster.complete(this.cluster.api.removeStackVolume({ name, stack: "", anyOwner: true }, this.as));
  }

  removeSecret(ref: string): Promise<unknown> {
    return this.cluster.complete(this.cluster.api.removeFile({ kind: FileKind.SECRET, ref }, this.as));
  }

  async changeVariables(change: (values: Record<string, string>) => unknown): Promise<void> {
    const { as, cluster, stack, unique: requestId } = this;
    const { revision, variables } = await cluster.api.getStackVariables({ stack, from: "" }, as);
    const values = { ...variables?.values };
    change(values);
    const request = { stack, requestId, mayBeDeployed: true, change: { revision, variables: { values } } };
    await cluster.complete(cluster.api.setStackVariables(SetStackVariablesRequest.create(request), as));
  }

  /** Newest first. */
  async trashRows(): Promise<readonly TrashRow[]> {
    const { rows } = await collectPages(this.cluster.api.listTrash({ ref: "" }, this.as));
    return rows.filter(({ isPurging, stack }) => stack === this.stack && !isPurging);
  }

  restoreTrash(request: Partial<RestoreTrashRequest>): Promise<void> {
    const call = this.cluster.api.restoreTrash(RestoreTrashRequest.create(request), this.as);
    return this.restored(call.then(({ restores }) => restores));
  }

  async restored(begun: Promise<readonly (VolumeRestore | undefined)[]>): Promise<void> {
    for (const restore of await this.cluster.complete(begun)) {
      const { error = "it is gone" } = this.cluster.view.volumeRestores.get(restore?.id ?? "") ?? {};
      if (error !== "") throw preconditionError(`the restore failed: ${error}`);
    }
  }
}
