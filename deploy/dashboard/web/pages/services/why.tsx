// The managers' explanation for a waiting task, as in `tsswarm why`.

import type { VNode } from "preact";
import type { Explanation } from "../../../api/services.ts";
import { LabelsButton } from "../../actions/buttons.tsx";
import { Link, pathOf } from "../../router.tsx";

const SUGGESTIONS_MAX = 3;

export function Why({ reason, remedies, verdicts }: Explanation): VNode {
  const unlabeled = verdicts
    .filter(({ missingLabels }) => missingLabels.length > 0)
    .sort((a, b) => a.rejections.length - b.rejections.length);
  return (
    <div class="service-why">
      <p>{reason}</p>
      {remedies.map((remedy, index) => (
        <p key={remedy}>
          <strong>{index === 0 ? "To place it:" : "Or:"}</strong> {remedy}
        </p>
      ))}
      {unlabeled.length > 0 && (
        <div class="actions">
          {unlabeled.slice(0, SUGGESTIONS_MAX).map(({ missingLabels, node, nodeId }) => (
            <LabelsButton
              key={nodeId}
              class="small"
              node={nodeId}
              name={node}
              label={`Label ${node}`}
              suggested={missingLabels}
            />
          ))}
        </div>
      )}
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
