// Line icons on a grid of 24 units. They are decoration: the text next to them carries the meaning.

import type { VNode } from "preact";

const RING = "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18z";

export type IconName =
  | "ok"
  | "busy"
  | "warning"
  | "error"
  | "neutral"
  | "overview"
  | "stack"
  | "service"
  | "node"
  | "route"
  | "network"
  | "volume"
  | "secret"
  | "trash"
  | "timeline"
  | "alert"
  | "user"
  | "audit"
  | "search"
  | "terminal"
  | "copy"
  | "theme"
  | "menu"
  | "close"
  | "plus"
  | "down"
  | "exit";

const PATHS: Readonly<Record<IconName, string>> = {
  ok: "m5 12.5 4.5 4.5L19 7.5",
  busy: `${RING}M12 7.5V12l3 2`,
  warning: "M12 4 2.5 20h19zM12 10v4.5M12 17.4v.1",
  error: `${RING}M9 9l6 6M15 9l-6 6`,
  neutral: `${RING}M8.5 12h7`,
  overview: "M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z",
  stack: "m12 3 9 5-9 5-9-5zM3 12.5l9 5 9-5M3 16.5l9 5 9-5",
  service: "m12 3 8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
  node: "M4 4h16v7H4zM4 14h16v6H4zM7.5 7.5h.1M7.5 17h.1",
  route: `${RING}M3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18`,
  network: "M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4",
  volume: "M4 6c0-4 16-4 16 0S4 10 4 6v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0",
  secret: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4M12 15v2",
  trash: "M4 7h16M9 7V4h6v3M6 7l1 14h10l1-14M10 11v6M14 11v6",
  timeline: "M3.5 12a8.5 8.5 0 1 0 2.7-6.2L3.5 8.5M3.5 4v4.5H8M12 7.5V12l3 2",
  alert: "M4 17h16l-2-3V9a6 6 0 0 0-12 0v5zM10 21h4",
  user: "M12 3a4 4 0 1 0 0 8 4 4 0 0 0 0-8zM4 21c0-8 16-8 16 0",
  audit: "M5 3h14v18H5zM9 8h6M9 12h6M9 16h3",
  search: "M11 4a7 7 0 1 0 0 14 7 7 0 0 0 0-14zM16 16l5 5",
  terminal: "m5 7 5 5-5 5M12 18h7",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  theme: `${RING}M12 3v18M12 8h8M12 12h9M12 16h8`,
  menu: "M4 6h16M4 12h16M4 18h16",
  close: "M6 6l12 12M18 6 6 18",
  plus: "M12 5v14M5 12h14",
  down: "m6 9 6 6 6-6",
  exit: "M10 4H4v16h6M15 7l5 5-5 5M20 12H9",
};

export function Icon({ name }: { readonly name: IconName }): VNode {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
