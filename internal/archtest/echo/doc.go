// Package echo is a minimal but complete service, and the template for new ones. It is not part of the product: the
// tests of archtest check it as if it were at domains/echo, compile the daemon with it, and run it.
//
// A caller creates an echo with a text, and the echo is heard a little later. The bucket spinifex-echo stores the text
// under "<account>.echo.<id>". The loop echo.hear writes "<account>.heard.<id>" under its lease. A crash loses nothing:
// the next pass finds the echoes that have not been heard.
package echo
