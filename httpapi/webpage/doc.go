// Package webpage embeds the web UI that every node serves: cluster status, up to ten minutes of
// history, and a key editor. The web UI is plain HTML, CSS and JavaScript, and calls only the API of
// the node that served it. Tests find its elements by ID.
//
// # Reading order
//
//   - webpage.go: finding a file, and its security headers.
//   - index.html and style.css: the layout.
//   - cluster.js: the cluster's status and history.
//   - keys.js: the key editor.
//   - dom.js: helpers that both scripts use.
package webpage
