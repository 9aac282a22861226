// The managers' explanation for a waiting task, as in `tsswarm why`.

import type { VNode } from "preact";
import type { Explanation } from "../../../api/services.ts";
import { Link, pathOf } from "../../router.tsx";

export function Why({ reason, remedies, verdicts }: Explanation): VNode {
  return (
    <div class="service-why">
      <p>{reason}</p>
      {remedies.map((remedy, index) => (
        <p key={remedy}>
          <strong>{index === 0 ? "To place it:" : "Or:"}</strong> {remedy}
        </p>
      ))}
      {verdicts.length > 0 && (
        <details>
          <summary>{verdicts.length === 1 ? "Verdict of 1 node" : `Verdicts of ${verdicts.length} nodes`}</summary>
          <ul>
            {verdicts.map(({ node, nodeId, rejections }) => (
              <li key={nodeId}>
                <Link to={pathOf("nodes", nodeId)}>{node}</Link>:{" "}
                {rejections.length === 0 ? "accepts it" : rejections.join("; ")}
              </li>
            ))}
          </ul>
        </details>
      )}
    </div>
  );
}
