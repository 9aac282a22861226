// Lets a command take a service's short name, with -p or in the project's directory.

import { invalid, isSwarmError } from "../../../proto/base/errors.ts";
import type { NameRequest } from "../../client/queries/names/service.ts";
import type { Context } from "../context.ts";
import { type StackFlag, projectHere } from "./here.ts";

export function nameRequest(context: Context, ref: string, { projectName }: StackFlag): NameRequest {
  // An unset variable in a script must not select the default project.
  if (projectName === "") throw invalid("the stack's name is empty");
  const project: NameRequest["project"] = () =>
    projectHere(context).catch((error: unknown) => {
      // Files that cannot be read give no short names, and must not get in the way of other names.
      if (isSwarmError(error)) return undefined;
      throw error;
    });
  return { ref, stack: projectName, project };
}
