// In some runs, takes a stack through the commands that destroy its data and those that undo that. write-checks.ts
// requires its tasks to start on the restored data, and those of its copy on scrubbed data.

import { confirmingLosses } from "../../../deploy/client/operations/confirm-losses.ts";
import { isVolumeItem, newestFirst } from "../../../manager/mechanisms/trash/items.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { defined } from "../../../proto/base/assert.ts";
import { VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { UpdateClusterRequest } from "../../../proto/gen/control.ts";
import { RunServiceRequest } from "../../../proto/gen/one-off.ts";
import { type DeployOptions, StackSpec } from "../../../proto/gen/stacks.ts";
import { RestoreTrashRequest } from "../../../proto/gen/trash-control.ts";
import { RestoreVolumeAtRequest } from "../../../proto/gen/volume-history.ts";
import { STACK_LABEL, hasEnded } from "../../../proto/model/service/stack.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { exported } from "../../support/clusters/release-cluster.ts";
import { singleCopy, specOf } from "../../support/clusters/volume-cluster.ts";
import { SHORT_UPDATE } from "../updates/specs.ts";
import type { Command, Feature, Leader, World } from "./feature.ts";
import { STAGING, UNDO_VOLUMES, WIKI } from "./stack.ts";
import { undoAgent } from "./undo-agent.ts";
import { undoChecks } from "./undo-checks.ts";

const [DATA] = UNDO_VOLUMES;
const TIMEOUT_MS = 30_000;
const SHORT_PERIOD_MS = 3_000;
/** How often a command may be rejected before the next one has its turn. */
const REJECTIONS_MAX = 3;
const AGREE = { confirm: () => Promise.resolve() };

export function undo(world: World): Feature {
  const { fail, nodes, seed, trace } = world;
  // The other seeds have previews or sent files.
  if (seed % 3 !== 1) return {};
  const purgedIds = new Set<string>();
  let releases = 0;
  const deploy = (leader: Leader): Promise<unknown> => send(leader, stackOf(WIKI, `good:${(releases += 1)}`));
  const rollBack: Command = async (leader) => {
    const data = await leader.control.planDataRollback({ stack: WIKI, to: 0, before: 0 }, LOCAL);
    for (const { name: volume, nodeId, snapshotId: id } of data.volumes) {
      const source = { nodeId, data: { $case: "snapshot", value: { volume, id } } } as const;
      if (nodes.get(nodeId)?.copies.past.read(source)?.content === `good:${releases}`)
        fail(`a rollback returns to snapshot ${id}, which has the writes of the release that it undoes`);
    }
    const [stack, options] = await exported(leader.control, { stack: WIKI, rollbackTo: data.to });
    await send(leader, stack, { ...options, redeploy: { ...defined(options.redeploy, "the rollback"), data } });
  };
  const purge: Command = ({ control, store }) => {
    const itemIds = store.view().trashItems.byName(DATA).map(idOf);
    for (const id of itemIds) purgedIds.add(id);
    return control.purgeTrash({ itemIds }, LOCAL);
  };
  const stories: readonly (readonly Command[])[] = [
    [deploy, runEarlier, rollBack],
    [runEarlier, remove, removeVolume, restoreVolume, restoreStack],
    [restoreEarlier, purge],
    [copy],
  ];
  const first = Math.floor(seed / 3) % stories.length;
  const script = [...stories.slice(first), ...stories.slice(0, first)].flat();
  let [next, rejections] = [0, 0];
  /** The leader that has yet to answer the last command. */
  let waitingFor: Leader["control"] | undefined;
  return {
    ...undoChecks(world, purgedIds),
    agent: (nodeId) => undoAgent(world, nodeId),
    react: async (leader) => {
      const view = leader.store.view();
      const command = script[next];
      if (command === undefined || waitingFor === leader.control || isBusy(view)) return;
      const startsStory = stories.some(([each]) => each === command);
      if (startsStory && view.services.byName(`${WIKI}_db`).length === 0) {
        await deploy(leader);
        return;
      }
      for (const { nodeId } of world.hosts.usersOf(DATA)) nodes.get(nodeId)?.copies.past.snapshot(DATA);
      trace(`undo: ${command.name}`);
      waitingFor = leader.control;
      try {
        await command(leader);
        rejections = REJECTIONS_MAX;
      } finally {
        waitingFor = undefined;
        if ((rejections += 1) >= REJECTIONS_MAX) [next, rejections] = [next + 1, 0];
      }
    },
    repair: shortenPeriod,
    isRetrying: (view) => isBusy(view) || view.services.byState("one-off").length > 0,
    isRare: true,
  };
}

function stackOf(name: string, image: string): StackSpec {
  const mount = singleCopy(`${name}_data`, { volumeLabels: { [STACK_LABEL]: name }, volumeOptions: { size: "1G" } });
  // The data changes its node, so write-checks.ts follows it instead of hosts.ts.
  const base = specOf(`${name}_db`, [mount], {
    labels: { exempt: "empty" },
    scrub: { command: ["scrub"], timeoutMs: 0 },
  });
  const task = { ...base.task, container: { ...base.task.container, image } };
  const spec = { ...base, task, update: SHORT_UPDATE, rollback: SHORT_UPDATE };
  return { ...StackSpec.create({ name }), services: [{ spec, dependsOn: [], preDeploy: false }] };
}

function send({ control }: Leader, stack: StackSpec, options: Partial<DeployOptions> = {}): Promise<unknown> {
  return collectPages(control.deployStack(stackMessages(stack, { ...options, timeoutMs: TIMEOUT_MS }), LOCAL));
}

function copy(leader: Leader): Promise<unknown> {
  return send(leader, stackOf(STAGING, "good:1"), { dataFrom: { stack: WIKI, refreshes: true } });
}

function remove({ control }: Leader): Promise<unknown> {
  return control.removeStack({ stack: WIKI, requestId: "" }, LOCAL);
}

function removeVolume({ control }: Leader): Promise<unknown> {
  return control.removeStackVolume({ name: DATA, stack: WIKI }, LOCAL);
}

function restoreVolume({ control }: Leader): Promise<unknown> {
  return control.restoreTrash(RestoreTrashRequest.create({ ref: DATA }), LOCAL);
}

async function restoreStack(leader: Leader): Promise<unknown> {
  const [item] = newestFirst(leader.store.view().trashItems.byName(WIKI)).filter((each) => !isVolumeItem(each));
  return item && send(leader, ...(await exported(leader.control, { stack: WIKI, trashItemId: item.id })));
}

function restoreEarlier({ control }: Leader): Promise<unknown> {
  const request = RestoreVolumeAtRequest.create({ volume: DATA, at: { time: { $case: "agoMs", value: 1 } } });
  return control.restoreVolumeAt(request, LOCAL);
}

/** No client keeps the run alive, so it lasts until the next command or the leader ends it. */
function runEarlier({ control }: Leader): Promise<unknown> {
  const earlier = { at: { time: { $case: "agoMs", value: 1 } }, withNetworks: true } as const;
  return control.runService(RunServiceRequest.create({ ref: `${WIKI}_db`, args: ["dump"], earlier }), LOCAL);
}

function shortenPeriod({ control, store }: Leader): Promise<unknown> {
  const { meta, spec } = defined(store.view().clusters.all()[0], "the cluster");
  const request = { ...UpdateClusterRequest.create(), version: meta.version };
  return confirmingLosses(AGREE, (confirmedLosses) =>
    control.updateCluster({ ...request, spec: { ...spec, trashPeriodMs: SHORT_PERIOD_MS }, confirmedLosses }, LOCAL),
  );
}

function isBusy(view: ReadTx): boolean {
  return (
    ![WIKI, STAGING].flatMap((stack) => view.deployments.byStack(stack)).every(hasEnded) ||
    view.volumeRestores.byVolume(DATA).some(({ phase }) => phase < Phase.COMPLETE)
  );
}

function idOf({ id }: { readonly id: string }): string {
  return id;
}
