// The tests share one browser and one cluster, and run in this order.
import "./first-steps.mjs";
import "./sign-in.mjs";
import "./secrets.mjs";
import "./edits.mjs";
import "./list.mjs";
import "./selection.mjs";
import "./history.mjs";
import "./grid.mjs";
import "./renewals.mjs";
import "./parsers.mjs";
import "./pages.mjs";
import "./rights.mjs";
import "./domains.mjs";
import "./protected.mjs";
import "./layers.mjs";
import "./outage.mjs";
