// The links to a service's routes. The scheme depends on the certificate, so a past time has only the names.

import "./routes.css";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { useView } from "../../connection/calls.ts";

const SHOWN = 3;

/** Returns a function that shows the `sites` of a row. Call it once for a whole table. */
export function useUrls(): (sites: readonly string[]) => VNode | false {
  const { value } = useView("siteUrls", {});
  const urls = useMemo(() => new Map(value), [value]);
  return (sites) =>
    sites.length > 0 && (
      <span class="route-urls">
        {sites.slice(0, SHOWN).map((site) =>
          urls.has(site) ? (
            <a
              key={site}
              href={urls.get(site) ?? ""}
              target="_blank"
              rel="noopener noreferrer"
              title="Opens in a new tab"
            >
              {urls.get(site)}
            </a>
          ) : (
            <span key={site}>{site}</span>
          ),
        )}
        {sites.length > SHOWN && <span class="muted">and {sites.length - SHOWN} more</span>}
      </span>
    );
}
