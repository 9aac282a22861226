// Lists, updates and removes nodes. A role change is only recorded here, and role-manager.ts carries it out.

import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { type WarningText, asWarning, reworded } from "../../../proto/base/warning.ts";
import type {
  ListNodesResponse,
  ListRequest,
  PlanNodeUpdateResponse,
  RemoveNodeRequest,
  RemoveNodeResponse,
  UpdateNodeRequest,
} from "../../../proto/gen/control.ts";
import type { PathReport } from "../../../proto/gen/dispatcher.ts";
import { Node } from "../../../proto/gen/objects.ts";
import { NodeRole, type NodeSpec } from "../../../proto/gen/specs.ts";
import { HELD_KEY_ADVICE, needsRotation } from "../../../proto/model/ca-rotation.ts";
import { newId } from "../../../proto/model/ids.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { DRAINED_NODES_MAX } from "../../../proto/model/service/move-plan.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { drainMovesVolumes } from "../../../proto/model/volume/move.ts";
import { removeNodeRecordingKey } from "../../persistence/store/former-managers.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { restartDrainMoves } from "../../mechanisms/volumes/moves/start.ts";
import { lostHomes } from "../../mechanisms/volumes/remedies/lost-homes.ts";
import { type MemberInfo, demotionProblem, promotionWarnings, withManagerStatus } from "./members.ts";
import { type FilterTable, byLabels, compileFilters, oneOf } from "../../../proto/model/filters.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { type ImageServers, imageServerWarnings } from "./image-servers.ts";
import { mixedVersionWarnings } from "./mixed-versions.ts";
import { type PathHealth, pathHealth } from "./path-health.ts";
import { withNodeSpec } from "./starts.ts";
import { strandedWarnings } from "./stranded.ts";
import { portConflicts } from "./port-conflicts.ts";
import { checkDrainKeepsCopies, checkNodeKeepsCopies } from "./private-copies.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { stateRestoreWarnings } from "./restore-hold.ts";
import { compareText } from "../../../proto/base/text.ts";
import { validateNodeSpec } from "../../mechanisms/validation/node.ts";
import { checkNumber, fieldError } from "../../mechanisms/validation/fields.ts";
import { checkVersion } from "../../mechanisms/calls/versions.ts";

export interface NodeDeps {
  readonly store: Store;
  /** The current Raft members. */
  readonly members: () => readonly MemberInfo[];
  /** Published ports that a host process already uses, keyed by node ID. */
  readonly programPorts?: () => ReadonlyMap<string, readonly string[]>;
  /** The results of the nodes' probes through the tunnel, keyed by node ID. */
  readonly pathReports?: () => ReadonlyMap<string, PathReport>;
  /** Absent if image sharing between nodes is disabled. */
  readonly imageGates?: ImageServers;
}

type ReadDeps = Omit<NodeDeps, "store"> & { readonly store: Pick<Store, "needsLevel" | "view"> };

/** `warnings` are sent with the first page. */
export function* listNodes(
  deps: ReadDeps,
  { filters }: ListRequest,
  warnings: readonly WarningText[],
): Generator<ListNodesResponse> {
  const { imageGates, members, programPorts: reported, store } = deps;
  const nodes = [...store.view().nodes.all()].filter(compileFilters(filters, FILTERS));
  nodes.sort((a, b) => compareText(nodeName(a), nodeName(b)) || compareText(a.id, b.id));
  const group = members();
  const mixed = mixedVersionWarnings(store.view().nodes.all(), store.needsLevel);
  const health = healthOf(deps);
  const shown = nodes.map((node) => withManagerStatus(withHealth(node, health), group));
  let rest = [
    ...warnings,
    ...stateRestoreWarnings(store.view()),
    ...mixed,
    ...imageServerWarnings(nodes, imageGates),
    ...health.warnings,
  ];
  let ports = reported === undefined ? [] : [...portConflicts(store.view(), reported())];
  const rootCa = store.view().clusters.all()[0]?.rootCa;
  for (const page of paginate(shown, Node)) {
    const needsRotationIds = page.filter((node) => needsRotation(node, rootCa)).map(({ id }) => id);
    yield { nodes: [...page], warnings: rest, programPorts: ports, needsRotationIds };
    rest = [];
    ports = [];
  }
}

export function getNode(deps: ReadDeps, ref: string): Node {
  return withManagerStatus(withHealth(findNode(deps.store.view(), ref), healthOf(deps)), deps.members());
}

function healthOf({ members, pathReports, store }: ReadDeps): PathHealth {
  const reports = pathReports?.() ?? new Map<string, PathReport>();
  return pathHealth(store.view().nodes, {
    reports,
    cluster: store.view().clusters.all()[0]?.spec,
    leaderId: members().find(({ isLeader }) => isLeader)?.nodeId,
  });
}

function withHealth(node: NormalizedNode, { cutOff }: PathHealth): NormalizedNode {
  const message = cutOff.get(node.id);
  return message === undefined ? node : { ...node, status: { ...node.status, message, why: undefined } };
}

/** Finds a node by ID, ID prefix, hostname or assigned name. */
export function findNode(view: ReadTx, ref: string): NormalizedNode {
  return resolve(ref, {
    noun: "node",
    byId: (id) => view.nodes.get(id),
    all: () => view.nodes.all(),
    byName: (name) => view.nodes.all().filter((node) => isNodeNamed(node, name)),
  });
}

export function isNodeNamed({ description, spec }: NormalizedNode, name: string): boolean {
  return description.hostname === name || spec.name === name;
}

/** Throws OutOfSequence for a stale version and FailedPrecondition for a demotion that would lose the quorum. */
export async function updateNode(
  deps: NodeDeps & { readonly random: Random },
  request: UpdateNodeRequest,
): Promise<Node> {
  const { store, members } = deps;
  const spec = validSpecOf(request);
  const others = request.drainWith?.refs ?? [];
  checkNumber({ path: "the number of nodes", value: others.length + 1 }, { min: 1, max: DRAINED_NODES_MAX });
  const { id } = findNode(store.view(), request.id);
  await store.update((tx) => {
    const node = findNode(tx, id);
    checkVersion({ found: node.meta.version, requested: request.version });
    if (spec.role !== node.spec.role && spec.role === NodeRole.WORKER) {
      const problem = demotionProblem(node, { nodes: tx.nodes.all(), members: members() });
      if (problem !== undefined) throw preconditionError(problem);
    }
    // Docker's clients do not know `relay`, so a spec without it keeps the current value.
    const relay = (spec.relay ?? node.spec.relay) === true ? true : undefined;
    const next = withNodeSpec(tx, node, { ...withDrainSetting(spec, node.spec), relay });
    checkDrainKeepsCopies(tx, { before: node, after: next });
    checkNodeKeepsCopies(tx, { before: node, after: next });
    tx.nodes.update(next);
    for (const other of others.map((ref) => findNode(tx, ref)).filter((each) => each.id !== id)) {
      const { availability, drainForce } = spec;
      const drained = { ...other.spec, availability, drainForce, drainMovesVolumes: spec.drainMovesVolumes };
      const after = withNodeSpec(tx, other, withDrainSetting(drained, other.spec));
      checkDrainKeepsCopies(tx, { before: other, after });
      tx.nodes.update(after);
    }
    if (spec.drainMovesVolumes === true && drainMovesVolumes(next))
      for (const ref of [id, ...others]) restartDrainMoves(tx, findNode(tx, ref), () => newId(deps.random));
  });
  return getNode(deps, id);
}

export function planNodeUpdate(
  { clock, members, store }: NodeDeps & { readonly clock: Clock },
  request: UpdateNodeRequest,
): PlanNodeUpdateResponse {
  const node = { ...findNode(store.view(), request.id), spec: validSpecOf(request) };
  const stranded = strandedWarnings(store.view(), new Map([[node.id, node]]), clock.now());
  return {
    warnings: [...stranded, ...promotionWarnings(node, { nodes: store.view().nodes.all(), members: members() })],
  };
}

function validSpecOf({ spec }: UpdateNodeRequest): NodeSpec {
  if (spec === undefined) throw fieldError("spec", "a node update needs a complete spec");
  validateNodeSpec(spec);
  return spec;
}

/** Docker's clients do not know `drain_moves_volumes`, so a spec without it keeps the value until the drain ends. */
function withDrainSetting(spec: NodeSpec, before: NodeSpec): NodeSpec {
  const isOn = drainMovesVolumes({
    spec: { ...spec, drainMovesVolumes: spec.drainMovesVolumes ?? before.drainMovesVolumes },
  });
  return { ...spec, drainMovesVolumes: isOn ? true : undefined };
}

/** Fails for a Raft member and, without `force`, for a node that is not down. */
export async function removeNode(
  { store, members }: NodeDeps,
  request: RemoveNodeRequest,
): Promise<RemoveNodeResponse> {
  const { id } = findNode(store.view(), request.ref);
  return store.update((tx) => {
    const node = findNode(tx, id);
    if (members().some((member) => member.nodeId === id))
      throw preconditionError(
        `node ${request.ref} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
      );
    if (!isDown(node) && !request.force)
      throw preconditionError(`node ${request.ref} is not down and can't be removed`);
    const stranded = strandedWarnings(tx, new Map([[id, undefined]]), tx.atMs);
    const heldKey = removeNodeRecordingKey(tx, node);
    const homes = lostHomes(tx, tx.volumes.byNode(id)).map((home) =>
      reworded(home, (text) => withBackupAges(text, tx.atMs)),
    );
    const warnings = [
      ...homes,
      ...stranded,
      ...(heldKey ? [asWarning("node-held-ca-key", `node ${request.ref} ${HELD_KEY_ADVICE}`)] : []),
    ];
    return { id, warnings };
  });
}

const FILTERS: FilterTable<NormalizedNode> = {
  id: (value) => (node) => node.id.startsWith(value),
  label: byLabels(({ description }) => description.engineLabels),
  membership: oneOf("membership", ["accepted", "pending"], () => "accepted"),
  name: (value) => (node) => node.description.hostname.startsWith(value) || node.spec.name.startsWith(value),
  "node.label": byLabels(({ spec }) => spec.labels),
  role: oneOf("role", ["manager", "worker"], (node) => (node.spec.role === NodeRole.MANAGER ? "manager" : "worker")),
};
