// Labels for container series. They use cAdvisor's names, but no value contains a task or container ID. A task
// continues its slot's series, so a crash loop creates no new ones.

import type { DetailedSample } from "../../../agent/index.ts";
import type { MetricLabels } from "../../../proto/model/monitoring/metrics.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";

/** Limit for user-defined label values. */
const VALUE_CHARACTERS_MAX = 256;

export interface Labelled<Sample = DetailedSample> {
  readonly sample: Sample;
  readonly labels: MetricLabels;
}

export class ContainerLabels {
  /**
   * The `id` label of each container that was running at the last scrape.
   * Invariant: the values are unique.
   */
  #ids = new Map<string, string>();

  /**
   * Takes all running containers, newest first. If two share a slot, as in a start-first update, each keeps its own
   * series until it exits.
   */
  of(samples: readonly DetailedSample[]): readonly Labelled[] {
    const before = this.#ids;
    const taken = new Set(samples.map(({ id }) => before.get(id)));
    this.#ids = new Map();
    return samples.toReversed().map((sample) => {
      const name = sample.task?.name ?? sample.name;
      const id = before.get(sample.id) ?? freeId(name, taken);
      taken.add(id);
      this.#ids.set(sample.id, id);
      return { sample, labels: { id, name, ...metadataLabels(sample) } };
    });
  }
}

/** Dashboards distinguish containers from other cgroups by the "/docker/" prefix. */
function freeId(name: string, taken: ReadonlySet<string | undefined>): string {
  let id = `/docker/${name}`;
  for (let number = 2; taken.has(id); number += 1) id = `/docker/${name}/${number}`;
  return id;
}

function metadataLabels({ image, task, view }: DetailedSample): MetricLabels {
  const label = (key: string): string => view.config.container.labels[key]?.slice(0, VALUE_CHARACTERS_MAX) ?? "";
  return {
    image: image.replace(/@.*/, ""),
    container_label_com_docker_compose_project: label("com.docker.compose.project"),
    container_label_com_docker_compose_service: label("com.docker.compose.service"),
    container_label_com_docker_stack_namespace: label(STACK_LABEL),
    container_label_com_docker_swarm_node_id: label("com.docker.swarm.node.id"),
    container_label_com_docker_swarm_service_name: task?.serviceName ?? "",
    container_label_com_docker_swarm_task_name: task?.name ?? "",
  };
}
