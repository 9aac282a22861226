// A line of text with links.

import type { VNode } from "preact";
import type { Phrase } from "../../../api/timeline.ts";
import { Link } from "../../router.tsx";

export function Phrases({ phrases }: { readonly phrases: readonly Phrase[] }): VNode {
  return (
    <span class="timeline-phrases">
      {phrases.map((phrase) =>
        typeof phrase === "string" ? (
          phrase
        ) : (
          <Link key={phrase.to} to={phrase.to}>
            {phrase.text}
          </Link>
        ),
      )}
    </span>
  );
}
