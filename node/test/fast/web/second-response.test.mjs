// No limit crashes a server whose response other code has started.
import { testSecondResponses } from "../../support/second-response.mjs";
import "../../support/web-warnings.mjs";

testSecondResponses((name) => import(name));
