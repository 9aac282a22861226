// The columns of a list of tasks.

import type { TaskRow } from "../../api/common.ts";
import { Link, pathOf } from "../router.tsx";
import { Badge } from "./status.tsx";
import type { Column } from "./table.tsx";
import { Time } from "./time.tsx";

export const TASK_COLUMNS: Readonly<Record<"name" | "status" | "node" | "image" | "since" | "error", Column<TaskRow>>> =
  {
    name: { title: "Task", cell: ({ id, name }) => <Link to={pathOf("tasks", id)}>{name}</Link> },
    status: { title: "State", cell: ({ status }) => <Badge {...status} /> },
    node: {
      title: "Node",
      cell: ({ node, nodeId }) => nodeId !== "" && <Link to={pathOf("nodes", nodeId)}>{node}</Link>,
    },
    image: { title: "Image", class: "mono", cell: ({ image }) => image },
    since: { title: "Since", class: "nowrap", cell: ({ sinceMs }) => <Time atMs={sinceMs} /> },
    error: { title: "Error", class: "wide", cell: ({ error }) => error },
  };
