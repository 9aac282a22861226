// Serves the views of the task page.

import type { TaskStreams, TaskViews } from "../../api/task.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";
import { streamLogSearch } from "./logs/search.ts";
import { logTasks } from "./logs/sources.ts";
import { streamLogs } from "./logs/stream.ts";
import { taskDetails, taskUsage } from "./task/details.ts";
import { streamCapsule, streamHealth } from "./task/reports.ts";
import { streamShell } from "./services/shell.ts";
import { streamTerminal } from "./task/terminal.ts";

const USAGE_MS = 5_000;

export const TASK_VIEWS: ViewHandlers<TaskViews> = {
  logTasks: { load: logTasks },
  task: { load: ({ snapshot }, { id }) => taskDetails(snapshot, id) },
  taskUsage: { load: (context, { id }) => taskUsage(context, id), throttleMs: USAGE_MS, everyMs: USAGE_MS },
};

export const TASK_STREAMS: StreamHandlers<TaskStreams> = {
  logs: streamLogs,
  logSearch: streamLogSearch,
  taskHealth: streamHealth,
  taskCapsule: streamCapsule,
  terminal: streamTerminal,
  shell: streamShell,
};
