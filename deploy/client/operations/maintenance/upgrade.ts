// Starts an upgrade of every node: checks the cluster, backs it up and uploads the packages.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Maintenance, type PackageImage, UpgradeTimes } from "../../../../proto/gen/maintenance.ts";
import { blocksUpgrade } from "../../../../proto/model/monitoring/risk.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { whyIncomplete } from "../../../../proto/model/volume/backup-health.ts";
import { checkCluster } from "../../queries/readiness.ts";
import { isTransient } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { backupVolume } from "../volume/backup.ts";
import { type PackagePaths, packageImage, readPackages, uploadPackage } from "./packages.ts";

export interface UpgradeRequest extends PackagePaths {
  readonly times?: Partial<UpgradeTimes>;
  /** By default, the state is backed up to the only destination. A function takes the backup instead. */
  readonly backup?: { readonly to: string | undefined } | (() => Promise<{ readonly isComplete: boolean }>);
  /** Upgrade a cluster in which something is broken or unknown, or whose backup is incomplete. */
  readonly force?: boolean | undefined;
  /** Only check. */
  readonly plan?: boolean | undefined;
}

export interface UpgradeProgress {
  readonly kind: "phase";
  readonly message: string;
}

/** Resolves once the managers have taken over. */
export async function startUpgrade(
  client: OperationClient,
  request: UpgradeRequest,
  onProgress: OnProgress<UpgradeProgress>,
): Promise<Maintenance> {
  const { signal } = client;
  const { backup, force, plan } = request;
  const report = (message: string): void => onProgress({ kind: "phase", message });
  const { packages: files, version } = await readPackages(request);
  const control = await client.control();
  const base = { version, times: UpgradeTimes.create(request.times) };
  const described = files.map((file) => packageImage(file, ""));
  const planned = await control.startUpgrade({ ...base, packages: described, plan: true }, { signal });
  reportLabeled(onProgress, planned.warnings);
  const to = typeof backup === "function" ? "" : await chooseDestination(client, backup?.to);
  if (force !== true) {
    report("Checking the cluster");
    await requireReadiness(client);
  }
  if (plan === true) return planned.maintenance ?? Maintenance.create();

  const backUp = async (): Promise<{ readonly isComplete: boolean }> => {
    report(`Backing up the cluster's state to ${to}`);
    const state = await backupVolume(
      client,
      { volume: "", to },
      (event) => event.kind === "warning" && onProgress(event),
    );
    reportLabeled(onProgress, state.warnings);
    return { isComplete: whyIncomplete(state) === "" };
  };
  const { isComplete } = await (typeof backup === "function" ? backup : backUp)();
  if (!isComplete && force !== true)
    throw preconditionError(
      "the backup lacks images or files that services need, so the upgrade did not start: deploy those services again, or use --force",
    );
  const packages: PackageImage[] = [];
  try {
    await client.upload(async () => {
      packages.length = 0;
      for (const file of files) {
        report(`Uploading ${file.path}`);
        packages.push(await uploadPackage(client, file));
      }
    });
    const { maintenance } = await control.startUpgrade({ ...base, packages, plan: false }, { signal });
    return maintenance ?? Maintenance.create();
  } catch (error) {
    if (packages.length === files.length && isTransient(error))
      reportLabeled(onProgress, [
        asWarning("outcome-unknown", 'the upgrade may have started: see "tsswarm system upgrade --status"'),
      ]);
    else {
      const local = await client.local();
      await Promise.allSettled(
        packages.map(({ imageId }) => local.removeImage({ ref: imageId, force: false }, { signal })),
      );
    }
    throw error;
  }
}

async function chooseDestination(client: OperationClient, wanted: string | undefined): Promise<string> {
  const pages = (await client.control()).listBackupDestinations({}, { signal: client.signal });
  const names = (await collectPages(pages)).destinations.map(({ destination }) => destination?.name ?? "");
  const [only, ...others] = wanted === undefined ? names : names.filter((name) => name === wanted);
  if (only !== undefined && others.length === 0) return only;
  throw invalid(
    names.length === 0
      ? "the cluster has no backup destination: write its backup to a file with --backup FILE and --passphrase-file FILE, or use --no-backup"
      : `choose the destination of the cluster's backup with --backup-to: ${names.join(", ")}`,
  );
}

async function requireReadiness(client: OperationClient): Promise<void> {
  const lines = (await checkCluster(client)).risks
    .filter(blocksUpgrade)
    .map(({ detail, id }) => `\n  ${id}: ${detail}`);
  if (lines.length > 0)
    throw preconditionError(
      `the cluster is not ready for an upgrade; see "tsswarm doctor --cluster" for remedies, or use --force:${lines.join("")}`,
    );
}
