// The commands that cannot go to just any manager of a context.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { StoredContext } from "../../contexts/parse.ts";
import type { Selection, Target } from "../../contexts/selection.ts";

/** They change what a node is, so the user must have said which node. */
const NAMED_NODE = /^(swarm (init|join|leave)|system (recover|restore|shutdown))$/;
/** They delete a node's data, so they go only to the first endpoint. */
const NO_FAILOVER = /^((system|container|image|volume|network|builder) prune|(container|image|volume) rm|rmi?)$/;
/** They change a container by name, and another manager may have one of the same name. */
const CHANGES_CONTAINER = /^(container )?(cp|kill|pause|rename|restart|start|stop|unpause|update)$/;

export interface Candidates extends StoredContext {
  /** Whether an endpoint that is no longer a manager is skipped. */
  readonly needsManager: boolean;
}

/** Returns the context with the endpoints that `command` may use. Throws FailedPrecondition if there are none. */
export function contextFor(
  command: string,
  stored: StoredContext,
  { selection, target }: { readonly selection: Selection; readonly target: Target },
): Candidates {
  const context = { ...stored, needsManager: stored.endpoints.length > 1 };
  if (command === "doctor")
    throw preconditionError(
      'doctor checks only the host that it runs on: run it on the node, add --cluster, or check this host with "tsswarm --context default doctor"',
    );
  if (target.node !== undefined) return context;
  if (NO_FAILOVER.test(command) || CHANGES_CONTAINER.test(command))
    return { ...context, endpoints: context.endpoints.slice(0, 1) };
  if (!NAMED_NODE.test(command)) return context;
  // Only a node that stays in the cluster can be reached through it.
  const flags = command === "system shutdown" ? "--node or --host" : "--host ssh://root@NODE";
  const advice = `name the node with ${flags}, or use --context default for this host`;
  if (context.endpoints.length > 1)
    throw preconditionError(`${command} acts on one node, but the context has several managers: ${advice}`);
  if (selection.kind === "context" && selection.isSaved)
    throw preconditionError(
      `${command} does not use the current context: repeat it with --context ${selection.name}, or --context default for this host`,
    );
  return context;
}
