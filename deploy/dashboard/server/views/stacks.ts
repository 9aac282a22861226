// Serves the views of the stack pages.

import type { StackViews } from "../../api/stacks.ts";
import type { ViewHandlers } from "../handlers.ts";

export const STACK_VIEWS: ViewHandlers<StackViews> = {};
