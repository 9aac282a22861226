// The labels of containers' series: cAdvisor's names, but no id of a task or container among the values. A task continues the series of
// its slot, so a service that crashes all night makes no new ones.

import type { DetailedSample } from "../../../agent/index.ts";
import type { MetricLabels } from "../../../proto/model/metrics.ts";
import { STACK_LABEL } from "../../../proto/model/stack.ts";

/** Of labels that people write. */
const VALUE_CHARACTERS_MAX = 256;

export interface Labelled<Sample = DetailedSample> {
  readonly sample: Sample;
  readonly labels: MetricLabels;
}

export class ContainerLabels {
  /** The label `id` by container, of those that ran at the last look. Invariant: no value is there twice. */
  #ids = new Map<string, string>();

  /** Of all that run, newest first. Where two of one slot do, as in a start-first update, each keeps a series of its own until it ends. */
  of(samples: readonly DetailedSample[]): readonly Labelled[] {
    const before = this.#ids;
    const taken = new Set(samples.map(({ id }) => before.get(id)));
    this.#ids = new Map();
    return samples.toReversed().map((sample) => {
      const name = sample.task?.name ?? sample.name;
      const id = before.get(sample.id) ?? freeId(name, taken);
      taken.add(id);
      this.#ids.set(sample.id, id);
      return { sample, labels: { id, name, ...describing(sample) } };
    });
  }
}

/** Dashboards tell containers from other control groups by "/docker/". */
function freeId(name: string, taken: ReadonlySet<string | undefined>): string {
  let id = `/docker/${name}`;
  for (let number = 2; taken.has(id); number += 1) id = `/docker/${name}/${number}`;
  return id;
}

function describing({ image, task, view }: DetailedSample): MetricLabels {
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
