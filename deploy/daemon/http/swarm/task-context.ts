// Fetches the networks and services that Docker's JSON of tasks needs.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import type { Service } from "../../../../proto/gen/objects.ts";
import { filterValues } from "../../../../proto/model/filters.ts";
import type { TaskContext } from "../../../docker/json/swarm/api-json.ts";
import { type DockerForm, decodeForm } from "../../../docker/json/swarm/docker-form.ts";
import type { ApiRequest } from "../server/request.ts";
import type { Backend } from "../route.ts";
import { networksById } from "./networks-by-id.ts";

/** `filters` select the tasks. */
export async function contextOf(
  filters: readonly Filter[],
  request: ApiRequest,
  backend: Backend,
): Promise<TaskContext> {
  const [networks, forms] = await Promise.all([networksById(request, backend), formsOf(filters, request, backend)]);
  return { networks, forms };
}

async function formsOf(
  filters: readonly Filter[],
  request: ApiRequest,
  { control }: Backend,
): Promise<TaskContext["forms"]> {
  const forms = new Map<string, DockerForm>();
  const add = (service: Service | undefined): void => {
    if (service?.spec?.dockerForm !== undefined) forms.set(service.id, decodeForm(service.spec.dockerForm));
  };
  const [ref, second] = filterValues(filters, "service");
  if (ref === undefined || second !== undefined) {
    const labels = filters.filter(({ key }) => key === "label");
    for await (const { services } of control.listServices({ filters: labels }, request))
      for (const { service } of services) add(service);
    return forms;
  }
  try {
    add(await control.getService({ ref }, request));
  } catch (error) {
    // Tasks outlive their service, and the task query itself rejects a bad filter.
    if (!isSwarmError(error, "NotFound") && !isSwarmError(error, "InvalidArgument")) throw error;
  }
  return forms;
}
