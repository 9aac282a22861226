// Plans or deploys a stack: loads and prepares it, and sends it to the managers, which run the deployment.

import { hasReason, invalid } from "../../../../proto/base/errors.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { ProjectClaim, StackSettings } from "../../../../proto/gen/stack-projects.ts";
import type { PlannedStep } from "../../../../proto/gen/stacks.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { IGNORE_UNAVAILABLE } from "../../../../proto/model/service/cluster-losses.ts";
import { type ValueOptions, shownDifferences } from "../../../../proto/model/service/hidden-values.ts";
import { detachedDeployWarnings } from "../../../../proto/model/volume/schedule-end.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { withCheckedProject } from "../project/claim.ts";
import { releaseNoteOf } from "../release/note.ts";
import type { ImageKept } from "../service/images.ts";
import { changeOf, questionOf, servicesOutside } from "../settings/change.ts";
import { readSettings, settingsOf } from "../settings/stored.ts";
import { prepareUp } from "../up/prepare.ts";
import { replacementText } from "../up/choices.ts";
import type { FilesStored } from "../up/types.ts";
import { ask } from "./ask.ts";
import { confirmLocalEnvFiles } from "../variables/local-env-files.ts";
import { type VariablesOptions, withStoredVariables } from "../variables/stored.ts";
import { type DataEvent, type DataOptions, dataRequestOf, reportFill } from "./data-from.ts";
import { deployedServices } from "./deployed.ts";
import { type PrepareRequest, type PreparedStack, type StackOptions, prepareStack } from "./prepare.ts";
import { sendStack } from "./send.ts";
import { type StackEvent, type StackResult, type StackTarget, followDeployment } from "./wait.ts";
import { type ExpiryEvent, type ExpiryOptions, checkedExpiry, reportExpiry, willExpire } from "./expiry.ts";

export interface StackDeployRequest
  extends StackTarget, StackOptions, DataOptions, ExpiryOptions, ValueOptions, VariablesOptions {
  /** Default: 10 minutes, and longer for rolling updates. */
  readonly timeoutMs?: number | undefined;
  /** False leaves a failed deploy as it is. */
  readonly rollback?: boolean | undefined;
  /** The version of the stack's files that was edited, or 0 for none. The deploy fails if another is current. */
  readonly replaces?: number | undefined;
  /** Describes the release. */
  readonly message?: string | undefined;
  /** @internal A stack that is deployed as it is, instead of files. `exportRelease` provides it. */
  readonly prepared?: PreparedStack | undefined;
  /** For a deploy without files, the project in whose directory the user is. Another project's stack is then rejected. */
  readonly project?: ProjectClaim | undefined;
  /** @internal What the list of releases shows as the command. */
  readonly action?: string | undefined;
  /** Asked before data is replaced, left behind or left without its backups or replicas, and throws to refuse. Without it, such a deploy fails. */
  readonly confirm?: ((question: string) => Promise<void>) | undefined;
}

/** Returns the steps of a deploy in order, with the `dataChanges` that it would ask about, and changes nothing. */
export async function planStack(
  client: OperationClient,
  given: StackDeployRequest,
  onProgress: OnProgress<ImageKept | FilesStored | DataEvent | ExpiryEvent>,
): Promise<{ readonly steps: readonly PlannedStep[]; readonly dataChanges?: string }> {
  const request = given.prepared === undefined ? await withStoredVariables(client, given) : given;
  const dataFrom = dataRequestOf(request);
  const checked = await withCheckedProject(client, request, await checkedExpiry(client, request));
  const prepared = await prepare(client, { ...request, plan: true }, onProgress);
  const { doubts = [], logins, redeploy, replacements = [], spec } = prepared;
  const { ignore = [], prune = false, replaces } = request;
  const options = { ...checked, dataFrom, logins, ignore, prune, redeploy, replaces, dryRun: true };
  const response = await sendStack(client, spec, options, onProgress);
  reportExpiry(onProgress, request.name, response);
  reportFill(onProgress, { fill: response.fill });
  reportWarnings(onProgress, replacements.map(replacementText));
  reportWarnings(
    onProgress,
    doubts.map((text) => asWarning("deploy-asks-first", text)),
  );
  const { dataChanges } = response;
  const steps = response.steps.map((step) => ({ ...step, differences: shownDifferences(step.differences, request) }));
  return { steps, ...(dataChanges !== undefined && { dataChanges }) };
}

/** Resolves when the services run and their routes are served. Throws with the reason "deployment-failed". */
export async function deployStack(
  client: OperationClient,
  given: StackDeployRequest,
  onProgress: OnProgress<StackEvent | ImageKept>,
): Promise<StackResult> {
  const request = given.prepared === undefined ? await withStoredVariables(client, given) : given;
  const { name, detach = false, ignore = [], prune = false, rollback = true, timeoutMs = 0 } = request;
  const dataFrom = dataRequestOf(request);
  const checked = await withCheckedProject(client, request, await checkedExpiry(client, request));
  const note = await releaseNoteOf(client, request);
  const settings = await confirmedSettings(client, request);
  const prepared = await prepare(client, { ...request, plan: false }, onProgress);
  const { builtImages = [], logins, redeploy, replacements = [], source, spec, unchecked } = prepared;
  if (prepared.doubts?.length) await ask(request, `Check this promotion:\n${prepared.doubts.join("\n")}`);
  await confirmLocalEnvFiles(client, request, prepared);
  const specs = spec.services.map((service) => normalizeServiceSpec(service.spec));
  const ifRolledBack = detach ? await rollbackWarningsOf(client, name, specs) : [];
  const requestId = newId(systemRandom);
  const dataChanges = replacements.length === 0 ? undefined : await confirmDataChanges(client, prepared, request);
  const options = {
    ...checked,
    builtImages,
    dataChanges,
    dataFrom,
    ignore,
    prune,
    timeoutMs,
    logins,
    source,
    note,
    settings,
    redeploy,
    replaces: request.replaces,
    variables: request.variablesChange,
    noRollback: !rollback,
  };
  const response = await sendStack(client, spec, { ...options, requestId }, onProgress).catch(
    async (error: unknown) => {
      if (!hasReason(error, "data-changes")) throw error;
      const confirmed = await confirmDataChanges(client, { ...prepared, replacements: [] }, request);
      return sendStack(client, spec, { ...options, requestId, dataChanges: confirmed }, onProgress);
    },
  );
  onProgress({ kind: "accepted" });
  reportExpiry(onProgress, name, response);
  reportWarnings(onProgress, ifRolledBack);
  const routed = specs.filter((each) => routesOf(each).length > 0).map((each) => each.name);
  const published = specs.filter((each) => each.endpoint.ports.length > 0).map((each) => each.name);
  const ignoresUnavailable = ignore.includes(IGNORE_UNAVAILABLE);
  return followDeployment(
    client,
    {
      name,
      requestId,
      release: response.release,
      detach,
      published,
      routed,
      unchecked,
      ignoresUnavailable,
      timeoutMs,
      leavesHeldRollback: true,
      shown: response.warnings,
    },
    onProgress,
  );
}

/** Asks before anything is built if the deploy drops a file or a profile, or takes a new one from the checkout. */
async function confirmedSettings(
  client: OperationClient,
  request: StackDeployRequest,
): Promise<StackSettings | undefined> {
  const { name: stack, recalled } = request;
  const after = await settingsOf(request);
  if (after === undefined) return undefined;
  const before = recalled === undefined ? await readSettings(client, stack) : recalled.before;
  const change = changeOf({ before, after }, request);
  if (change === undefined) return after;
  const { steps } = await planStack(client, request, () => undefined);
  const names = (await deployedServices(client, stack)).map(({ spec }) => spec.name);
  const question = questionOf(change, { stack, steps, left: servicesOutside(steps, names) });
  if (question !== undefined) await ask(request, question);
  return after;
}

async function rollbackWarningsOf(
  client: OperationClient,
  stack: string,
  requested: readonly NormalizedServiceSpec[],
): Promise<readonly WarningText[]> {
  if (requested.every(({ backups }) => backups === undefined)) return [];
  const deployed = (await deployedServices(client, stack)).map(({ spec }) => spec);
  return detachedDeployWarnings({ deployed, requested });
}

async function prepare(
  client: OperationClient,
  request: PrepareRequest & Pick<StackDeployRequest, "prepared">,
  onProgress: OnProgress<ImageKept | FilesStored>,
): Promise<PreparedStack> {
  if (request.prepared !== undefined) return request.prepared;
  const builds = request.build !== undefined || request.basedOn?.build === true;
  const renamesImages = builds && (await willExpire(client, request));
  return (request.up === true ? prepareUp : prepareStack)(client, { ...request, renamesImages }, onProgress);
}

/** Returns the changes of the data's location that the user has agreed to, if the deploy has any. */
async function confirmDataChanges(
  client: OperationClient,
  { logins, redeploy, replacements = [], spec }: PreparedStack,
  { confirm, ignore = [], prune = false }: StackDeployRequest,
): Promise<string | undefined> {
  if (confirm === undefined && replacements.length > 0) throw invalid("replacing a directory needs the option confirm");
  if (confirm === undefined) return undefined;
  const { dataChanges } = await sendStack(
    client,
    spec,
    { logins, ignore, prune, redeploy, dryRun: true },
    () => undefined,
  );
  if (dataChanges !== undefined)
    await confirm(
      `This deploy changes where data is stored or how something is protected, or undoes a rollback:\n${dataChanges}`,
    );
  if (replacements.length > 0) await confirm(replacements.map(replacementText).join("\n"));
  return dataChanges;
}
