// The views of the task page.

import type { LogStreams, LogViews } from "./logs.ts";

export type TaskViews = LogViews;

export type TaskStreams = LogStreams;
