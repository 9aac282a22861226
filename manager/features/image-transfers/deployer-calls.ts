// The calls by which nodes apply the same rules to a deployer's images and builds, whichever node is involved.

import { withDeadline } from "../../../proto/base/abort.ts";
import { preconditionError, unlessCode, SwarmError } from "../../../proto/base/errors.ts";
import type { ImageSourcesService } from "../../../proto/gen/blobs.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import type { SharingCall } from "../../mechanisms/dispatcher/images/sources.ts";
import { recordDeployerUse } from "../../mechanisms/trash/deployer-disks.ts";
import { BuildReservations } from "../../lifecycle/users/images/build-reservations.ts";
import { trustsRegistry } from "../../lifecycle/users/images/rights.ts";
import { type TransferDeps, awaitReports, transferImage } from "./transfer.ts";

export type DeployerImageHandlers = Omit<Handlers<ImageSourcesService>, SharingCall>;

const COPIES_MS = 10_000;
/** How long a new leader waits for the managers' tags. The one that it replaces may never report. */
const TAGS_MS = 5_000;

export function deployerImageHandlers(deps: TransferDeps): DeployerImageHandlers {
  const { clock, sources, store } = deps;
  const reservations = new BuildReservations(clock);
  const startMs = clock.monotonicMs();
  const hasTags = (): boolean =>
    clock.monotonicMs() - startMs >= TAGS_MS ||
    store
      .view()
      .nodes.all()
      .every(({ id, role }) => role !== NodeRole.MANAGER || sources.takesPart(id));
  const requireManager = (caller: Caller): string => {
    if (caller.kind === "node" && store.view().nodes.get(caller.nodeId)?.role === NodeRole.MANAGER)
      return caller.nodeId;
    throw new SwarmError("PermissionDenied", "only managers can act for a deployer");
  };
  return {
    trustsRegistry: (request) => Promise.resolve({ trusted: trustsRegistry(store.view(), request) }),
    leaseBuildSlot: async (request, { caller }) => {
      requireManager(caller);
      // The managers fetch a deployer's builds from each other.
      const managers = store
        .view()
        .nodes.all()
        .filter(({ role }) => role === NodeRole.MANAGER);
      await recordDeployerUse(store, managers);
      return { granted: reservations.update(request) };
    },
    listTags: async ({ tag: name }, { caller, signal }) => {
      const callerId = requireManager(caller);
      await awaitReports(deps, signal, hasTags);
      const others = sources.locations.managerTags().filter(({ nodeId }) => nodeId !== callerId);
      return { found: others.filter(({ tag }) => name === "" || tag.tag === name) };
    },
    remove: async ({ digest, keepsImage, name, nodeId }, { caller, signal }) => {
      requireManager(caller);
      const image = { digest, name, isReplica: false, removal: { keepsImage } };
      if (nodeId === "") {
        const nodes = sources.locations.nodesStoring(digest);
        await withDeadline({ clock, ms: COPIES_MS, what: "removing copies", parent: signal }, (until) =>
          Promise.all(nodes.map((node) => transferImage(deps, { image, node }, until))),
        ).catch(unlessCode("DeadlineExceeded"));
        return {};
      }
      const node = findNode(store.view(), nodeId);
      const failure = await transferImage(deps, { image, node }, signal);
      if (failure !== "") throw preconditionError(`cannot remove ${name} from manager ${nodeName(node)}: ${failure}`);
      return {};
    },
  };
}
