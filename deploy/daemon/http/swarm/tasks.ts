// The routes for tasks.

import { isSwarmError, unlessCode } from "../../../../proto/base/errors.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import type { Service, Task } from "../../../../proto/gen/objects.ts";
import { filterValues, takeBoolean } from "../../../../proto/model/filters.ts";
import { normalizeTask } from "../../../../proto/model/objects.ts";
import { type TaskContext, apiTaskJson, ownTaskJson } from "../../../docker/json/swarm/api-json.ts";
import { type DockerForm, decodeForm } from "../../../docker/json/swarm/docker-form.ts";
import type { Backend, Routes } from "../route.ts";
import type { ApiRequest } from "../server/request.ts";
import { type ApiResponse, json, jsonList } from "../server/response.ts";
import { loggedTask } from "./logged-tasks.ts";
import { networksById } from "./networks-by-id.ts";
import { upToDate } from "./progress.ts";

export const TASK_ROUTES: Routes = {
  "GET /tasks": list,
  "GET /tasks/{ref}": async (request, backend) => {
    const task = normalizeTask(await find(request, backend));
    if (request.query.boolean("tsswarm-form")) return json(ownTaskJson(task, await networksById(request, backend)));
    return json(apiTaskJson(task, await contextOf([{ key: "service", values: [task.serviceId] }], request, backend)));
  },
};

async function find(request: ApiRequest, { control }: Backend): Promise<Task> {
  try {
    return await control.getTask({ ref: request.ref }, request);
  } catch (error) {
    const forgotten = isSwarmError(error, "NotFound") ? loggedTask(request.ref) : undefined;
    if (forgotten === undefined) throw error;
    return forgotten;
  }
}

async function list(request: ApiRequest, backend: Backend): Promise<ApiResponse> {
  const { isOn, others } = takeBoolean(request.query.filters(), "_up-to-date");
  const current = isOn === true ? await upToDate(others, request, backend) : (task: Task) => [task];
  const context = await contextOf(others, request, backend);
  return jsonList(backend.control.listTasks({ filters: others }, request), ({ tasks }) =>
    tasks.flatMap(current).map((task) => apiTaskJson(normalizeTask(task), context)),
  );
}

/** Fetches the networks and services that Docker's JSON of tasks needs. `filters` select the tasks. */
async function contextOf(filters: readonly Filter[], request: ApiRequest, backend: Backend): Promise<TaskContext> {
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
  // Tasks outlive their service, and the task query itself rejects a bad filter.
  await control.getService({ ref }, request).then(add, unlessCode("NotFound", "InvalidArgument"));
  return forms;
}
