// The main navigation, with the signed-in user. On a phone it is a bar with a menu.

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { useView } from "../connection/calls.ts";
import { connection } from "../connection/connection.ts";
import { Link, useUrl } from "../router.tsx";
import { useStore } from "../store.ts";
import { Icon, type IconName } from "../ui/icon.tsx";
import { nextTheme, theme } from "./theme.ts";

/** The first path is the link. The others are pages that belong to the section. */
const SECTIONS: readonly (readonly [label: string, icon: IconName, ...paths: string[]])[] = [
  ["Overview", "overview", ""],
  ["Stacks", "stack", "stacks", "deploy"],
  ["Services", "service", "services", "tasks"],
  ["Routes", "route", "routes"],
  ["Nodes", "node", "nodes"],
  ["Networks", "network", "networks"],
  ["Volumes", "volume", "volumes"],
  ["Secrets", "secret", "secrets"],
  ["Trash", "trash", "trash"],
  ["Alerts", "alert", "alerts"],
  ["Readiness", "ok", "readiness"],
  ["Timeline", "timeline", "timeline"],
  ["Users", "user", "users"],
  ["Audit log", "audit", "audit"],
];

export function Sidebar(): VNode {
  const { pathname } = useUrl();
  const status = useView("status", {}, { isLive: true }).value;
  const [isOpen, setOpen] = useState(false);
  useEffect(() => setOpen(false), [pathname]);
  const section = pathname.split("/")[1] ?? "";
  return (
    <header class="sidebar" data-open={isOpen}>
      <div class="brand">
        <div>
          <strong>tsswarm</strong>
          <span>{status?.cluster}</span>
        </div>
        <button
          type="button"
          class="plain menu"
          aria-label="Menu"
          aria-expanded={isOpen}
          onClick={() => setOpen(!isOpen)}
        >
          <Icon name={isOpen ? "close" : "menu"} />
        </button>
      </div>
      <nav aria-label="Main">
        {SECTIONS.map(([label, icon, ...paths]) => (
          <Link key={label} to={`/${paths[0] ?? ""}`} aria-current={paths.includes(section) ? "page" : undefined}>
            <Icon name={icon} />
            {label}
          </Link>
        ))}
      </nav>
      <div class="account">
        <p>
          <strong>{status?.user}</strong> <span>{status?.role}</span>
        </p>
        <button type="button" class="plain" onClick={nextTheme}>
          <Icon name="theme" />
          Theme: {useStore(theme)}
        </button>
        <button type="button" class="plain" onClick={() => connection.signOut()}>
          <Icon name="exit" />
          Sign out
        </button>
      </div>
    </header>
  );
}
