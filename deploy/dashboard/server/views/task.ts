// Serves the views of the task page.

import type { TaskStreams, TaskViews } from "../../api/task.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";

export const TASK_VIEWS: ViewHandlers<TaskViews> = {};

export const TASK_STREAMS: StreamHandlers<TaskStreams> = {};
