// Package webpage embeds the web UI that every node serves: cluster status, up to ten minutes of
// history, and a key editor. The web UI is plain HTML, CSS and JavaScript, and calls only the API of
// the node that served it. Tests find its elements by ID.
//
// # Reading order
//
//   - webpage.go: finding a file, and its security headers.
//   - index.html and style.css: the layout.
//   - cluster.js: polling the cluster's report, and moving the cursor.
//   - figures.js: turning the report into figures and words.
//   - panels.js: putting the figures on the page.
//   - timeline.js and charts.js: the time range, and the SVG drawings along it.
//   - keys.js and editor.js: the list of keys, and the dialog that edits a key.
//   - api.js, format.js and dom.js: helpers for requests, numbers and elements.
//   - token.js: asking for a new token when the node rejects the old token.
//
// # Adding a figure
//
// Extend one function of figures.js:
//
//   - clusterFigures, for the line under the heading.
//   - nodeFigures, for a line in each node's status.
//   - requestFigures, for a chart. Also add its panel to the section "requests" of index.html.
//
// Their report is the response of GET /v1/cluster, which kvstore/api/report.go declares. If you add a
// field, fill it in kvstore/cluster/internal/monitor/report.go, and describe it in httpapi/openapi.yaml.
//
// The files are embedded, so restart "make run" to see a change. The tests in page_test.go open the
// web UI in Chromium with a fixed report, and need no cluster.
package webpage
