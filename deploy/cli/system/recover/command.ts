// `tsswarm system recover`: rebuilds a lost cluster from a repository. The leader does the work, so on a recovered
// cluster the command only retries what failed, and follows it.

import type { Command } from "commander";
import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { printUtc } from "../../../../proto/base/timestamp.ts";
import { parseDuration } from "../../../../proto/base/units.ts";
import { asWarning, labeled, reworded } from "../../../../proto/base/warning.ts";
import type { RepositoryRequest } from "../../../../proto/gen/local.ts";
import type { Recovery } from "../../../../proto/gen/recovery.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { retry } from "../../../client/follow.ts";
import { confirmed } from "../../confirm.ts";
import { type Context, inform, print, warn } from "../../context.ts";
import { collect, validatedBy } from "../../options.ts";
import { unlockKeyText } from "../../swarm/autolock.ts";
import { addLocationFlags } from "../../volume/backups/location.ts";
import { loadBackupImages } from "../restore-images.ts";
import { type SourceOptions, readSource } from "../restore-repository.ts";
import { followRecovery, printNextSteps, printPlan } from "./print.ts";

/** Reading the repositories fails much sooner if it makes no progress. */
const PLAN_TIMEOUT_MS = 6 * 3_600_000;

interface Options extends SourceOptions {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly timeout: string;
  readonly skip?: readonly string[];
  readonly rehearse?: boolean;
  readonly force?: boolean;
  readonly detach?: boolean;
}

export function addRecover(command: Command, context: Context): void {
  command
    .description("Rebuild a cluster that has lost every node, with its images and volumes")
    .option("--from <location>", "The repository with the backups (not needed to continue a recovery)")
    .option("--passphrase-file <file>", "Read the repository's passphrase from a file")
    .option("--backup <string>", "ID of the backup of the cluster's state (default: the newest)")
    .option("--rehearse", "Recover a copy that leaves the running cluster and the repository alone")
    .option("--skip <list>", "Do not restore this volume, and let its tasks start with an empty one", collect)
    .option("-f, --force", "Do not prompt for confirmation")
    .option("-d, --detach", "Exit once nodes can join, instead of waiting for volumes and services")
    .option("--timeout <duration>", "Stop waiting after this long without progress", validatedBy(parseDuration), "1h")
    .option("--listen-addr <address>", "Listen address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "")
    .option("--advertise-addr <address>", "Advertised address (format: ADDRESS[:PORT] or INTERFACE[:PORT])", "");
  addLocationFlags(command).action((options: Options) => recover(context, options));
}

async function recover(context: Context, options: Options): Promise<void> {
  const { signal } = context;
  const source = options.from === undefined ? undefined : await readSource(context, options);
  const local = await context.local();
  const { isManager } = await local.info({}, { signal });
  const lostImages = await (isManager ? resume : begin)(context, source, options);
  await retry(context, () => printNextSteps(context));
  if (options.detach !== true) await followRecovery(context, parseDuration(options.timeout));
  if (lostImages.length > 0)
    throw preconditionError(`these images were not recovered: ${lostImages.join(", ")}; build or load them again`);
  if (options.detach !== true) print(context, "The recovery is complete.");
}

/** Returns the images that could not be loaded. */
async function begin(
  context: Context,
  source: RepositoryRequest | undefined,
  options: Options,
): Promise<readonly string[]> {
  if (source === undefined) throw invalid("this node manages no recovery: specify the repository with --from");
  const { advertiseAddr, listenAddr, rehearse = false, skip = [] } = options;
  const local = await context.local();
  const call = { signal: context.signal, timeoutMs: PLAN_TIMEOUT_MS };
  const request = { advertiseAddr, listenAddr, rehearse, skip };
  inform(context, "Reading the backups...");
  const plan = await local.recoverCluster({ ...request, source, dryRun: true }, call);
  printPlan(context, plan);
  if (options.force !== true) await confirm(context, rehearse);
  // Before the cluster exists, because a daemon that restarts after that needs the key.
  if (plan.unlockKey !== "") print(context, unlockKeyText(plan.unlockKey));
  const chosen = { ...source, backupRef: plan.recovery?.backupId ?? "" };
  const lostImages = await loadBackupImages(context, chosen);
  inform(context, "Restoring the cluster's state...");
  const { warnings } = await local.recoverCluster({ ...request, source: chosen, dryRun: false }, call);
  for (const warning of warnings)
    if (!plan.warnings.includes(warning)) warn(context, labeled(reworded(warning, (text) => `${text}.`)));
  print(context, "The cluster's state is restored, and this node is its manager.");
  return lostImages;
}

async function confirm(context: Context, isRehearsal: boolean): Promise<void> {
  if (context.stdin.isTTY !== true)
    throw preconditionError("nothing was changed, because there is no terminal to confirm this: add --force");
  const warning = isRehearsal
    ? asWarning(
        "recovery-plan",
        "WARNING! The services will start with their real secrets, and can reach whatever this host can.",
      )
    : asWarning(
        "recovery-plan",
        "WARNING! Old nodes that still run keep their containers, but cannot connect again. Shut them down first.",
      );
  if (!(await confirmed(context, warning)))
    throw preconditionError("the recovery was declined, and nothing was changed");
}

/** Returns the images that could not be loaded. */
async function resume(
  context: Context,
  source: RepositoryRequest | undefined,
  options: Options,
): Promise<readonly string[]> {
  const { signal } = context;
  const control = await context.control();
  const { recovery } = await retry(context, () => control.getRecovery({}, { signal }));
  const other = recovery === undefined ? "a cluster" : differenceOf(recovery, source, options);
  if (recovery === undefined || other !== undefined)
    throw preconditionError(
      `this node already manages ${other}: use another host, or discard that with "tsswarm swarm leave --force"`,
    );
  await retry(context, () => control.resumeRecovery({ skip: options.skip ?? [] }, { signal }));
  const { backupId, rehearsal, startedAtMs } = recovery;
  print(context, `Continuing the ${rehearsal ? "rehearsal" : "recovery"} that started at ${printUtc(startedAtMs)}.`);
  return source === undefined ? [] : loadBackupImages(context, { ...source, backupRef: backupId });
}

/** Describes the recovery if it is not the one that the flags request. */
function differenceOf(
  { backupId, rehearsal, url }: Recovery,
  source: RepositoryRequest | undefined,
  { backup = "", rehearse = source === undefined && rehearsal }: Options,
): string | undefined {
  if (rehearse !== rehearsal) return rehearsal ? "a rehearsal" : "a recovered cluster that is not a rehearsal";
  const isSame = backupId.startsWith(backup) && (source === undefined || source.repository?.url === url);
  return isSame ? undefined : `a cluster recovered from backup ${shortBackupId(backupId)} in ${url}`;
}
