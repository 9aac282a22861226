// Selects the stack of a command that takes a stack's name, or else acts on the project in the working directory.

import type { Command } from "commander";
import { invalid, isSwarmError } from "../../../proto/base/errors.ts";
import type { ProjectClaim } from "../../../proto/gen/stack-projects.ts";
import type { StackSource } from "../../client/operations/stack/load.ts";
import type { Context } from "../context.ts";

export interface StackFlag {
  readonly projectName?: string | undefined;
}

export interface SelectedStack {
  readonly name: string;
  /** Set if the directory chose the name. The managers then reject a change to another project's stack. */
  readonly project?: ProjectClaim | undefined;
}

export function addStackFlag(command: Command): Command {
  return command.option(
    "-p, --project-name <stack>",
    "Name of the stack (default: that of the project in this directory)",
  );
}

/** The project that `up` would deploy here, if there is one. */
export async function projectHere({ env }: Context): Promise<(StackSource & { readonly name: string }) | undefined> {
  const { findProject } = await import("../../client/operations/up/find.ts");
  try {
    return findProject({ variables: env }, () => undefined);
  } catch (error) {
    if (isSwarmError(error, "NotFound")) return undefined;
    throw error;
  }
}

/** `typed` is the command's argument. */
export async function selectStack(
  context: Context,
  { projectName }: StackFlag,
  typed?: string,
): Promise<SelectedStack> {
  if (typed !== undefined && projectName !== undefined && typed !== projectName)
    throw invalid(`two stacks are named, ${typed} and ${projectName}: leave out -p`);
  const name = typed ?? projectName;
  // An unset variable in a script must not select the default project.
  if (name === "") throw invalid("the stack's name is empty");
  if (name !== undefined) return { name };
  const found = await projectHere(context);
  if (found === undefined) throw invalid("this directory has no Compose project: name the stack with -p");
  const { claimOf } = await import("../../client/operations/project/claim.ts");
  return { name: found.name, project: await claimOf(context, found) };
}
