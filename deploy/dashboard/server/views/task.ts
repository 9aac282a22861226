// Serves the views of the task page.

import type { TaskStreams, TaskViews } from "../../api/task.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";
import { logTasks } from "./logs/sources.ts";
import { streamLogs } from "./logs/stream.ts";

export const TASK_VIEWS: ViewHandlers<TaskViews> = { logTasks: { load: logTasks } };

export const TASK_STREAMS: StreamHandlers<TaskStreams> = { logs: streamLogs };
