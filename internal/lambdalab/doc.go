// Package lambdalab starts clouds that run Lambda functions, for tests and benchmarks. It needs root.
//
//	func TestMain(m *testing.M) { lambdalab.Main(m, &binary) }
//
//	lab := lambdalab.Start(t, machinelab.Options{Binary: binary})
//	lab.Deploy("echo", lambdalab.Behavior{})
//	out := lab.Invoke("echo", lambdalab.Do(lambdalab.Behavior{Fail: "on purpose"}))
//	lab.AwaitLog("echo", "REPORT")
//
// The test function is the program in bootstrap. Package behavior lists what it can do.
package lambdalab
