// The routes for tasks.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { Task } from "../../../../proto/gen/objects.ts";
import { byLabels, compileFilters, takeBoolean } from "../../../../proto/model/filters.ts";
import { normalizeTask } from "../../../../proto/model/objects.ts";
import { apiTaskJson, ownTaskJson } from "../../../docker/json/swarm/api-json.ts";
import { type ApiResponse, json } from "../server/response.ts";
import { jsonList } from "../server/json-list.ts";
import type { ApiRequest } from "../server/request.ts";
import type { Backend, Routes } from "../route.ts";
import { loggedTask } from "./logged-tasks.ts";
import { networksById } from "./networks-by-id.ts";
import { upToDate } from "./progress.ts";
import { contextOf } from "./task-context.ts";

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
  // Managers before 0.3.0 would match the labels of the container instead of those of the service.
  const isLabelled = compileFilters<Task>(
    others.filter(({ key }) => key === "label"),
    { label: byLabels(({ serviceLabels }) => serviceLabels) },
  );
  const filters = others.filter(({ key }) => key !== "label");
  const context = await contextOf(others, request, backend);
  return jsonList(backend.control.listTasks({ filters }, request), ({ tasks }) =>
    tasks
      .filter(isLabelled)
      .flatMap(current)
      .map((task) => apiTaskJson(normalizeTask(task), context)),
  );
}
