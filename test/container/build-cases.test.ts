// Every second conformance case of builds, but those whose base image has to be downloaded. All run in test/build.

import { testCases } from "../build/support/cases.ts";
import { openBuildNode } from "../build/support/node.ts";

testCases(await openBuildNode("cases"), (dockerfile, index) => index % 2 === 0 && !dockerfile.includes("base/debian"));
