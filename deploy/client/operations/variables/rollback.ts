// Decides the variables of a rollback: the current stored ones, or on request those of the restored release.

import { equalValues } from "../../../../proto/base/equal.ts";
import { errorText, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { VariablesChange } from "../../../../proto/gen/stack-variables.ts";
import { type Rendering, StoredSource } from "../../../../proto/gen/stack-versions.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { type VariableValues, pickVariables } from "../../../../proto/model/service/stack-variables.ts";
import { own } from "../../../docker/compose/location.ts";
import { IMAGE_LABEL } from "../../../docker/compose/stack/stack.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { deployedServices } from "../stack/deployed.ts";
import type { PreparedStack } from "../stack/prepare.ts";
import { encodeSource } from "../stack/stored-source.ts";
import { stackVersions } from "../stack/versions.ts";
import { mergeStack } from "./merge.ts";
import { adoptedVariables, sourceOf, usesVariables, withRendering } from "./recorded.ts";
import { type Rendered, changedInputs, render } from "./render.ts";
import { readAnyVariables } from "./stored.ts";

interface Rollback {
  /** The release as `exportRelease` returns it. */
  readonly prepared: PreparedStack;
  readonly withSecrets?: boolean | undefined;
  readonly withVariables?: boolean | undefined;
}

interface Recorded extends Rollback {
  readonly source: StoredSource;
  readonly rendering: Rendering;
  readonly stored: VariableValues;
}

/** Returns a part of the request for `deployStack`. */
export async function rollbackVariables(
  client: OperationClient,
  rollback: Rollback,
  onProgress: OnProgress,
): Promise<{ readonly prepared: PreparedStack; readonly variablesChange: VariablesChange }> {
  const { prepared, withVariables = false } = rollback;
  const { name } = prepared.spec;
  const { revision, variables: current } = await readAnyVariables(client, { name });
  const unchanged = { prepared, variablesChange: { revision, variables: undefined } };
  const source = sourceOf(prepared);
  const rendering = source?.rendering;
  if (current === undefined && (!withVariables || rendering?.stored === undefined))
    return { ...unchanged, prepared: await withKeptSecretsRecorded(client, rollback) };
  if (source === undefined || rendering === undefined) {
    if (source !== undefined && !usesVariables(source)) return unchanged;
    if (!withVariables) throw cannotKeep(prepared, "it does not record its own");
    const text = `the services get the release's values, but those are not recorded, so the stored variables stay and return with the next "tsswarm up"`;
    reportWarnings(onProgress, [asWarning("variables-not-restored", text)]);
    return unchanged;
  }
  const recorded = { ...rollback, source, rendering, stored: current?.values ?? {} };
  if (!withVariables) return { ...unchanged, prepared: await withCurrent(client, recorded) };
  const variables = rendering.stored ?? { values: adoptedVariables(rendering) };
  return {
    prepared: {
      ...prepared,
      spec: withRestoredSecrets(recorded, variables.values),
      source: withRendering(source, { ...rendering, stored: variables }),
    },
    variablesChange: { revision, variables: equalValues(variables, current) ? undefined : variables },
  };
}

async function withCurrent(client: OperationClient, recorded: Recorded): Promise<PreparedStack> {
  const { prepared, rendering: earlier, source, stored, withSecrets = false } = recorded;
  const { name } = prepared.spec;
  if (ranWith(recorded)) return prepared;
  // A variable that is not stored keeps the release's value, unless the stack now runs without it.
  const running = (await stackVersions(client, { name })).source?.variables ?? [];
  const isUnset = (key: string): boolean => running.some((each) => each.name === key && !each.isSet);
  const values = { ...pickVariables(earlier.values, (key) => !isUnset(key)), ...stored };
  const rendering = { ...earlier, values, dotEnv: earlier.dotEnv && { values: stored }, stored: { values: stored } };
  const [from, to] = [rendered(recorded, earlier), rendered(recorded, rendering)];
  const merged = mergeStack({ before: from.spec, after: withImagesOf(to.spec, from.spec), current: prepared.spec });
  const needs = changedInputs("local", [from, to]);
  if (needs.length > 0) throw cannotKeep(prepared, `they change ${needs.join(" and ")}`);
  // The secrets in use are current already, and may have been rotated by hand.
  const deployed = withSecrets ? [] : await deployedServices(client, name);
  const inUse = new Set(deployed.flatMap(({ spec }) => spec.task.container.secrets.map((each) => each.name)));
  const secrets = merged.secrets.map(
    (secret) => prepared.spec.secrets.find((each) => each.name === secret.name && inUse.has(each.name)) ?? secret,
  );
  const used = pickVariables(values, (key) => to.used.has(key));
  return { ...prepared, spec: { ...merged, secrets }, source: withRendering(source, { ...rendering, values: used }) };
}

/** Whether the release's services had the stored values. One that was only stored had yet to reach them. */
function ranWith({ rendering: { dotEnv, stored: had, values }, source, stored }: Recorded): boolean {
  const used = [...Object.keys(values), ...source.variables.map(({ name }) => name)];
  return (
    equalValues(had?.values, stored) &&
    equalValues(dotEnv?.values ?? stored, stored) &&
    used.every((name) => (own(stored, name) ?? own(values, name)) === own(values, name))
  );
}

/** The secrets keep their content, so the first `env set` must not store the values that they had in the release. */
async function withKeptSecretsRecorded(
  client: OperationClient,
  { prepared, withSecrets = false }: Rollback,
): Promise<PreparedStack> {
  const { name, secrets } = prepared.spec;
  const source = sourceOf(prepared);
  if (withSecrets || secrets.length === 0 || source?.rendering === undefined) return prepared;
  const { rendering, variables } = source;
  let ofSecrets: ReadonlySet<string>;
  try {
    ofSecrets = new Set(render(name, source, rendering).secretVariables.values());
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return prepared;
  }
  const kept = pickVariables(await deployedValues(client, name), (key) => ofSecrets.has(key));
  // One that the files also interpolate now has two values, so only `env import` can say which to store.
  if (variables.some(({ name: key }) => (own(kept, key) ?? own(rendering.values, key)) !== own(rendering.values, key)))
    return { ...prepared, source: encodeSource({ ...source, rendering: undefined }) };
  const values = { ...rendering.values, ...kept };
  if (equalValues(values, rendering.values)) return prepared;
  return { ...prepared, source: withRendering(source, { ...rendering, values }) };
}

async function deployedValues(client: OperationClient, stack: string): Promise<VariableValues> {
  const control = await client.control();
  const { source } = await control.getStackVersions({ stack, number: 0 }, { signal: client.signal });
  return StoredSource.decode(source).rendering?.values ?? {};
}

/** The secrets that are made from a variable follow it. */
function withRestoredSecrets(recorded: Recorded, restored: VariableValues): StackSpec {
  const { prepared, rendering, stored } = recorded;
  if (prepared.spec.secrets.length === 0) return prepared.spec;
  const { secretVariables } = render(prepared.spec.name, recorded.source, rendering);
  const secrets = prepared.spec.secrets.map((secret) => {
    const variable = secretVariables.get(secret.name) ?? "";
    const value = own(restored, variable);
    if (value === undefined || value === own(stored, variable)) return secret;
    return { ...secret, data: Buffer.from(value), keepsContent: undefined, version: undefined };
  });
  return { ...prepared.spec, secrets };
}

function rendered({ prepared, source }: Recorded, rendering: Rendering): Rendered {
  try {
    return render(prepared.spec.name, source, rendering);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw cannotKeep(prepared, `its files cannot be read with them (${errorText(error)})`);
  }
}

function withImagesOf(stack: StackSpec, other: StackSpec): StackSpec {
  const services = stack.services.map((service) => {
    const spec = normalizeServiceSpec(service.spec);
    const had = normalizeServiceSpec(other.services.find((each) => each.spec?.name === spec.name)?.spec ?? spec);
    const container = { ...spec.task.container, image: had.task.container.image };
    const labels = { ...spec.labels, [IMAGE_LABEL]: had.labels[IMAGE_LABEL] ?? "" };
    return { ...service, spec: { ...spec, labels, task: { ...spec.task, container } } };
  });
  return { ...stack, services };
}

function cannotKeep({ redeploy, spec }: PreparedStack, cause: string): Error {
  return preconditionError(
    `release ${redeploy?.release ?? 0} of stack ${spec.name} cannot get the current variables, because ${cause}: add --with-variables to restore it with the values that it had`,
  );
}
