// Keeps `up` and `down` of one project away from the stack of another. It prevents accidents and is no access control:
// the client describes itself, and requests that name their stack, such as `stack deploy`, describe no project.

import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import type { ProjectClaim, ProjectIdentity } from "../../../../proto/gen/stack-projects.ts";
import {
  REMOTES_MAX,
  REMOTE_LENGTH_MAX,
  describeProject,
  isSameProject,
} from "../../../../proto/model/service/project-identity.ts";
import { checkList, checkText } from "../../../mechanisms/validation/fields.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { differenceFrom } from "./adoption.ts";
import { hasRemains, projectOf, putProject } from "./record.ts";

export interface ProjectRequest {
  /** The ID of the deployment. */
  readonly id: string;
  readonly stack: string;
  readonly project: ProjectClaim | undefined;
  readonly isRemoval: boolean;
  readonly byDeployer: boolean;
}

const PATH_LENGTH_MAX = 4_096;
const HOST_LENGTH_MAX = 255;

/** Throws FailedPrecondition, with the reason "other-project", unless the project may change the stack. */
export function checkProject(view: ReadTx, request: ProjectRequest): void {
  const { byDeployer, project, stack } = request;
  if (project === undefined) return;
  const other = validIdentity(project);
  if (project.isNameExplicit) return;
  const stored = projectOf(view, stack);
  if (stored === undefined) {
    const difference = differenceFrom(view, stack, project.services);
    if (difference !== undefined) throw rejection(request, `may belong to another project, because ${difference}`);
  } else if (!isSameProject({ stored, other })) {
    // A name key is copied along with a file, and a variable follows the user to other directories, so the services must match.
    if (project.isNameDeclared && differenceFrom(view, stack, project.services) === undefined) return;
    // The hosts, paths and repositories of other users are not for deployers.
    const owner = byDeployer ? "" : ` (${describeProject(stored)})`;
    throw rejection(request, `belongs to another project${owner}, and this one is ${describeProject(other)}`);
  }
}

/** Checks the request and records its project. Call it in the transaction in which the deployment begins to count. */
export function claimStack(tx: WriteTx, request: ProjectRequest): void {
  checkProject(tx, request);
  const { id, isRemoval, project, stack } = request;
  const other = project?.identity;
  // Removing a stack by its name does not make the remaining volumes this project's.
  if (other === undefined || (isRemoval && project?.isNameExplicit === true)) return;
  const stored = projectOf(tx, stack);
  // A CI job without a checkout must not lock the repository's clones out.
  if (stored?.git !== undefined && other.git === undefined) return;
  const gainsRemote = stored?.git === undefined && other.git !== undefined;
  if (stored !== undefined && isSameProject({ stored, other }) && !gainsRemote) return;
  // The volumes that a failed first deploy leaves behind are still its project's.
  const undo = !isRemoval && hasRemains(tx, stack) ? { deploymentId: id, identityBefore: stored } : {};
  putProject(tx, { id: `${id}-project`, stack, identity: other, ...undo });
}

function rejection({ isRemoval, stack }: ProjectRequest, cause: string): SwarmError {
  const fix = isRemoval
    ? `To remove that stack anyway, add -p ${stack}.`
    : `Give this project a stack of its own with -p NAME or the name key. If the stack and its data are this project's, add -p ${stack} once.`;
  return new SwarmError("FailedPrecondition", `stack ${stack} ${cause}. Nothing was changed.\n${fix}`, {
    reason: because("other-project"),
  });
}

function validIdentity({ identity }: ProjectClaim): ProjectIdentity {
  if (identity === undefined) throw invalid("project.identity is required");
  checkText({ path: "project.identity.host", value: identity.host }, HOST_LENGTH_MAX);
  checkText({ path: "project.identity.path", value: identity.path }, PATH_LENGTH_MAX);
  for (const key of ["git", "superproject"] as const) {
    const { origins = [], otherRemotes = [], subdirectory = "" } = identity[key] ?? {};
    const path = `project.identity.${key}`;
    checkText({ path: `${path}.subdirectory`, value: subdirectory }, PATH_LENGTH_MAX);
    for (const value of [origins, otherRemotes])
      checkList({ path: `${path} remotes`, value }, REMOTES_MAX, (remote) => checkText(remote, REMOTE_LENGTH_MAX));
  }
  return identity;
}
