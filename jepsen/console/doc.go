// Package console holds tests only: the web console in headless Chromium, and its API, at real nodes.
//
// The browser is chromium or google-chrome on PATH; without one its tests are skipped. With -screenshots DIR they save
// pictures of the pages, and with -topics N TestManyTopics measures a cluster of that size.
package console
