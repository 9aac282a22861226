// Finds the service that a name stands for: its full name, or its short name in a stack or in the project at hand.

import { hasReason, invalid, isSwarmError, notFound, rewrap } from "../../../../proto/base/errors.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import type { OperationClient } from "../../operation.ts";
import type { StackSource } from "../../operations/stack/load.ts";

export type Project = StackSource & { readonly name: string };

export interface NameRequest {
  /** Such as "shop_web", "web" or "web.2". */
  readonly ref: string;
  /** Limits the search to the services of this stack. */
  readonly stack?: string | undefined;
  /** Without `stack`, finds the project whose short names count too. */
  readonly project?: (() => Promise<Project | undefined>) | undefined;
  /** Skips asking whether the stack is that project's, which viewers may not. */
  readonly trustsProject?: boolean | undefined;
}

export interface ServiceMatch {
  readonly service: NormalizedService;
  /** The slot that the name selects, as in ".2", or "". */
  readonly suffix: string;
  /** Set if the name is a short one of this project. */
  readonly project?: Project | undefined;
}

/** A slot is a number, or the ID of a global service's node. */
const NAME_AND_SLOT = /^([^.]+)(\.(?:\d+|[a-z0-9]{25}))?$/;

/** Returns each service that the name may mean. A prefix of an ID means none, because "db" may be one by chance. */
export async function matchServices(
  client: OperationClient,
  { project: findProject, ref, stack }: NameRequest,
): Promise<readonly ServiceMatch[]> {
  const [, name, suffix = ""] = NAME_AND_SLOT.exec(ref) ?? [];
  if (name === undefined) return [];
  const exact = await serviceCalled(client, name);
  const project = stack === undefined ? await findProject?.() : undefined;
  const within = stack ?? project?.name;
  const isWithin = (service: NormalizedService | undefined): service is NormalizedService =>
    service !== undefined && service.spec.labels[STACK_LABEL] === within;
  const short = within === undefined ? undefined : await serviceCalled(client, `${within}_${name}`);
  return [
    ...(isWithin(short) ? [{ service: short, suffix, project }] : []),
    ...(exact !== undefined && (stack === undefined || isWithin(exact)) ? [{ service: exact, suffix }] : []),
  ];
}

/** Throws if there are several matches, none in the requested stack, or one in another project's stack. */
export async function onlyMatch(
  client: OperationClient,
  { ref, stack, trustsProject }: NameRequest,
  matches: readonly ServiceMatch[],
): Promise<ServiceMatch | undefined> {
  const [match] = matches;
  if (matches.length > 1)
    throw ambiguous(
      ref,
      matches.map((each) => serviceChoice(ref, each)),
    );
  if (match === undefined && stack !== undefined) throw notFound(`stack ${stack} has no service ${ref}`);
  if (match?.project !== undefined && trustsProject !== true) await checkOwnStack(client, match.project);
  return match;
}

/** Replaces a short name with the full one. Any other ref is unchanged. */
export async function fullRef(client: OperationClient, request: NameRequest): Promise<string> {
  const match = await onlyMatch(client, request, await matchServices(client, request));
  const isShort = match !== undefined && match.service.id !== request.ref;
  return isShort ? match.service.spec.name + match.suffix : request.ref;
}

/** Two directories of the same name give their projects the same stack name. */
export async function checkOwnStack(client: OperationClient, project: Project): Promise<void> {
  const { withCheckedProject } = await import("../../operations/project/claim.ts");
  await withCheckedProject(client, project, {}).catch((error: unknown) => {
    if (!isSwarmError(error) || client.signal.aborted) throw error;
    const text = `stack ${project.name} may belong to another project than this directory's`;
    // Other obstacles to a deploy do not matter here.
    if (hasReason(error, "other-project")) throw rewrap(error, `${text}: to use it anyway, add -p ${project.name}`);
  });
}

/** Each choice is a meaning, with the ref that has only that one. */
export function ambiguous(ref: string, choices: readonly (readonly [meaning: string, ref: string])[]): Error {
  return invalid(`"${ref}" is ambiguous: ${choices.map(([what, use]) => `for ${what}, use ${use}`).join("; ")}`);
}

export function serviceChoice(ref: string, { service, suffix }: ServiceMatch): readonly [string, string] {
  const { name } = service.spec;
  return [`service ${name}`, (name + suffix === ref ? service.id : name) + suffix];
}

async function serviceCalled(client: OperationClient, ref: string): Promise<NormalizedService | undefined> {
  try {
    const service = normalizeService(await (await client.control()).getService({ ref }, { signal: client.signal }));
    return service.id === ref || service.spec.name === ref ? service : undefined;
  } catch (error) {
    // A prefix of several IDs is invalid.
    if (isSwarmError(error, "NotFound", "InvalidArgument")) return undefined;
    throw error;
  }
}
