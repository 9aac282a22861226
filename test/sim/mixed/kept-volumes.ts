// Updates a single replica whose image has a VOLUME. Once a task has run, every later one must mount its volume.

import { liveServiceNamed } from "../../../manager/persistence/store/lookups.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { specOf } from "../../support/clusters/volume-cluster.ts";
import { SHORT_UPDATE } from "../updates/specs.ts";
import type { Command, Feature, World } from "./feature.ts";

const NAME = "notes";

export function keptVolumes({ fail, seed }: World): Feature {
  let first: { readonly generation: number; source?: string | undefined } | undefined;
  const successors = new Set<string>();
  let release = 0;
  const update: Command = ({ control, store }) => {
    const found = liveServiceNamed(store.view(), NAME);
    // A drain can move the volume, so write-checks.ts follows its data instead of hosts.ts.
    const base = specOf(NAME, [], { labels: { exempt: "empty" } });
    const container = { ...base.task.container, image: `volume:${(release += 1)}` };
    const spec = { ...base, update: SHORT_UPDATE, task: { ...base.task, container } };
    return found === undefined
      ? control.createService({ spec }, LOCAL)
      : control.updateService({ id: found.id, version: found.meta.version, spec }, LOCAL);
  };
  return {
    // Seeds that are multiples of 3 restore an older state, which may not know the service.
    ...(seed % 3 === 2 && { commands: [update], repair: update }),
    look: (view) => {
      const tasks = view.tasks.byService(liveServiceNamed(view, NAME)?.id ?? "");
      for (const { generation, id, spec, status } of tasks) {
        if (status.state !== TaskState.RUNNING) continue;
        const source = spec.container.mounts[0]?.source;
        first ??= { generation };
        if (generation === first.generation) first.source ??= source;
        else if (source === undefined || source !== (first.source ??= source))
          fail(`task ${id} of ${NAME} runs without the volume of its predecessor`);
        else successors.add(id);
      }
    },
    situations: () => ({ "tasks started on a kept anonymous volume": successors.size }),
  };
}
