// Plans the steps that deploy a stack: networks, secrets, configs, then services. Every step is validated and simulated
// before anything changes.

import { SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { asWarning, labeled } from "../../../../proto/base/warning.ts";
import type { NetworkSpec } from "../../../../proto/gen/specs.ts";
import type { StackFile, StackSpec } from "../../../../proto/gen/stacks.ts";
import { ENCRYPTED_OPTION, OVERLAY_DRIVER, isDirect } from "../../../../proto/model/network/driver.ts";
import { hasEncryptedOption, isEncrypted } from "../../../../proto/model/network/encryption.ts";
import { versionId } from "../../../../proto/model/secrets/files.ts";
import { Action, StepKind, stepTitle } from "../../../../proto/model/service/stack.ts";
import { encryptionWarnings } from "../../networks/encryption.ts";
import { noEffectWarnings } from "../../networks/no-effect.ts";
import { hasSameContent } from "../../../mechanisms/secret-store/stored.ts";
import { validateFile } from "../../../mechanisms/validation/secrets.ts";
import { validateNetworkSpec } from "../../../mechanisms/validation/network.ts";
import { checkUnique, fieldError } from "../../../mechanisms/validation/fields.ts";
import type { Draft } from "./draft.ts";
import { NETWORK_FIX, checkExistingNetwork } from "./losses.ts";
import { updatedNetwork } from "../network-update.ts";
import { stepFileKind } from "../secrets.ts";
import { belongsTo, labelled, ownerText } from "../../services/ownership/stack-members.ts";
import { addServiceWarnings, planServices } from "./services.ts";
import { checkNetworking } from "./networking.ts";
import { missingExternals } from "./service-change.ts";
import { type NormalizedFile, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { removedStack } from "../../services/trash/contents.ts";

/** Throws for the first invalid object, naming it, unless the draft lists obstacles. */
export async function planStack(draft: Draft, stack: StackSpec, options: { readonly prune: boolean }): Promise<void> {
  const each = async <T extends { readonly name: string }>(
    kind: StepKind,
    specs: readonly T[],
    plan: (spec: T) => void,
  ): Promise<void> => {
    // Two keys of a file may name the same object.
    const last = new Map(specs.map((spec) => [spec.name, spec]));
    await draft.map(
      specs,
      ({ name }) => stepTitle({ kind, name }),
      (spec) => {
        if (last.get(spec.name) === spec) plan(spec);
        else if (!equalValues(last.get(spec.name), spec))
          throw fieldError("name", "it is declared twice with different settings");
      },
    );
  };
  const services = { path: "services", value: stack.services };
  checkUnique(
    services,
    ({ spec }) => spec?.name ?? "",
    (name) => `service ${name} is declared twice`,
  );
  await each(StepKind.NETWORK, stack.networks, (spec) => planNetwork(draft, spec));
  await each(StepKind.SECRET, stack.secrets, (file) => planFile(draft, StepKind.SECRET, file));
  await each(StepKind.CONFIG, stack.configs, (file) => planFile(draft, StepKind.CONFIG, file));
  await draft.rehearse();
  if (await listsMissing(draft, stack)) return;
  await planServices(draft, stack.services, options);
  await draft.rehearse();
  const names = stack.services.map(({ spec }) => spec?.name ?? "");
  await draft.map(
    names,
    (name) => `service ${name}`,
    (name) => checkNetworking(draft, name),
  );
  await each(StepKind.NETWORK, stack.networks, (spec) => checkExistingNetwork(draft, spec));
  await addServiceWarnings(draft, stack.services);
}

/** Services cannot be planned without their networks, secrets and configs. */
async function listsMissing(draft: Draft, { services }: StackSpec): Promise<boolean> {
  const { obstacles, rejected, view } = draft;
  if (obstacles === undefined) return false;
  const specs = services.map(({ spec }) => normalizeServiceSpec(spec));
  const missing = await draft.map(
    specs,
    ({ name }) => `service ${name}`,
    (spec) => missingExternals(view, spec),
  );
  for (const obstacle of missing.flat()) {
    if (!rejected.has(obstacle.subject)) obstacles.push(obstacle);
    rejected.add(obstacle.subject);
  }
  return obstacles.length > 0;
}

function planNetwork(draft: Draft, requested: NetworkSpec): void {
  const network = labelled({ ...requested, driver: requested.driver || OVERLAY_DRIVER }, draft.stack);
  const { name } = network;
  if (network.ingress)
    throw fieldError("ingress", "a stack cannot create an ingress network: the cluster already has one");
  validateNetworkSpec(network);
  draft.warnings.push(
    ...[...noEffectWarnings(network), ...encryptionWarnings(draft.view, network)].map((warning) =>
      labeled(warning, `network ${name}`),
    ),
  );
  const [found] = draft.view.networks.byName(name);
  if (found === undefined) {
    draft.add({ kind: StepKind.NETWORK, action: Action.CREATE, name, network: withFormerEncryption(draft, network) });
    return;
  }
  if (!belongsTo(found.spec, draft.stack)) throw foreign(ownerText(found.spec));
  if (network.internal && !found.spec.internal)
    throw fieldError("internal", `it exists and is not internal; ${NETWORK_FIX}`);
  if (hasEncryptedOption(network) && !isEncrypted(found.spec, draft.view.clusters.all()[0]?.spec))
    throw fieldError("options", `it exists and is not encrypted; ${NETWORK_FIX}`);
  const info = { kind: StepKind.NETWORK, name, objectId: found.id };
  const updated = updatedNetwork(found.spec, network);
  const differences = [
    ...(updated.attachable === found.spec.attachable
      ? []
      : [`~ attachable: ${!updated.attachable} -> ${updated.attachable}`]),
    ...(equalValues(updated.labels, found.spec.labels) ? [] : ["~ labels"]),
  ];
  if (differences.length === 0) draft.add(info);
  else draft.add({ ...info, action: Action.UPDATE, network: updated }, { differences });
}

/** A network that was encrypted when its stack was removed stays so, unless the file asks for a kind that cannot be. */
function withFormerEncryption({ real, stack, warnings }: Draft, network: NetworkSpec): NetworkSpec {
  if (network.driver !== OVERLAY_DRIVER || isDirect(network) || hasEncryptedOption(network)) return network;
  const wasEncrypted = real.deployments
    .byStack(stack)
    .filter(({ isRemoval }) => isRemoval)
    .flatMap(({ id }) => real.deploymentSteps.byDeployment(id))
    .some((step) => step.network?.name === network.name && hasEncryptedOption(step.network));
  if (!wasEncrypted) return network;
  const text = `network ${network.name} keeps its encryption; give it another name to end that`;
  warnings.push(asWarning("network-setting-ignored", text));
  return { ...network, options: { ...network.options, [ENCRYPTED_OPTION]: "" } };
}

function planFile(draft: Draft, kind: StepKind, { data: sent, keepsContent, version, ...requested }: StackFile): void {
  const noun = stepFileKind({ kind });
  const file = labelled(requested, draft.stack);
  const { name } = file;
  const [found] = draft.view[`${noun}s`].byName(name);
  const removed = removedStack(draft.real, draft.redeploy);
  const source = found === undefined && removed ? { stack: draft.stack, view: removed } : draft;
  const data = keepsContent === true ? contentToKeep(source, source.view[`${noun}s`].byName(name)[0], version) : sent;
  validateFile(noun, { spec: file, data });
  if (found === undefined) {
    draft.add({ kind, action: Action.CREATE, name, file }, { data });
    return;
  }
  const isOurs = belongsTo(found.spec, draft.stack);
  const isSame = hasSameContent(draft.view, found, { spec: file, data });
  if (!isOurs && !isSame) throw foreign(`${ownerText(found.spec)}, with different content`);
  const differences = [
    ...(isSame ? [] : [`~ content: version ${found.current} -> ${found.newest + 1}`]),
    ...(!isOurs || equalValues(found.spec.labels, file.labels) ? [] : ["~ labels"]),
  ];
  const info = { kind, name, objectId: found.id };
  if (differences.length === 0) draft.add(info);
  else draft.add({ ...info, action: Action.UPDATE, file: { ...file, name: found.spec.name } }, { data, differences });
}

function contentToKeep(
  { stack, view }: Pick<Draft, "stack" | "view">,
  file: NormalizedFile | undefined,
  version: number | undefined,
): Uint8Array {
  const id =
    file !== undefined && belongsTo(file.spec, stack)
      ? versionId({ id: file.id, version: version ?? file.current })
      : "";
  const data = view.fileVersions.get(id)?.data;
  if (data !== undefined && data.length > 0) return data;
  throw preconditionError("the stack has no content for it to keep: deploy with the CLI, or declare it as external");
}

function foreign(owner: string): SwarmError {
  return new SwarmError(
    "AlreadyExists",
    `it already exists and ${owner}: declare it as external, or choose another name`,
  );
}
