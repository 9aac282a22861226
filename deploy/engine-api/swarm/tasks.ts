// The routes for tasks.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import type { Task } from "../../../proto/gen/objects.ts";
import { compileFilters, hasLabel } from "../../../proto/model/filters.ts";
import { wholeTask } from "../../../proto/model/objects.ts";
import { apiTaskJson } from "../../docker/swarm/api-json.ts";
import { type Answer, json } from "../http/answer.ts";
import { jsonList } from "../http/json-list.ts";
import type { ApiRequest } from "../http/request.ts";
import { takeSwitch } from "../http/switch-filter.ts";
import type { Backend, Routes } from "../route.ts";
import { networksById } from "./networks-by-id.ts";

export const TASK_ROUTES: Routes = {
  "GET /tasks": list,
  "GET /tasks/{ref}": async (request, backend) => {
    const task = wholeTask(await backend.control.getTask({ ref: request.ref }, request));
    return json(apiTaskJson(task, await networksById(request, backend)));
  },
};

async function list(request: ApiRequest, backend: Backend): Promise<Answer> {
  const { isOn, others } = takeSwitch(request.query.filters(), "_up-to-date");
  const isCurrent = isOn === true ? await upToDate(others, request, backend) : () => true;
  // Docker's filter goes by the labels of the service, the managers' by those of the container.
  const isLabelled = compileFilters<Task>(
    others.filter(({ key }) => key === "label"),
    { label: (value) => (task) => hasLabel(task.serviceLabels, value) },
  );
  const filters = others.filter(({ key }) => key !== "label");
  const networks = await networksById(request, backend);
  return jsonList(backend.control.listTasks({ filters }, request), ({ tasks }) =>
    tasks.filter((task) => isCurrent(task) && isLabelled(task)).map((task) => apiTaskJson(wholeTask(task), networks)),
  );
}

/** For the progress bars of Docker's command. A task that an update need not replace is given the new version by the managers. */
async function upToDate(
  filters: readonly Filter[],
  request: ApiRequest,
  { control }: Backend,
): Promise<(task: Task) => boolean> {
  const [ref, second] = filters.flatMap(({ key, values }) => (key === "service" ? values : []));
  if (ref === undefined || second !== undefined)
    throw new SwarmError("InvalidArgument", "invalid filter '_up-to-date': it goes with the filter for one service");
  const { specVersion } = await control.getService({ ref }, request);
  return (task) => task.specVersion >= specVersion;
}
